package client_test

import (
	"context"
	"fmt"
	"sync"

	"github.com/walle-log/walle/client"
)

// journal is a state that keeps its checkpoints in a bucket, under the names of their positions.
type journal struct {
	bucket *sync.Map
	mu     sync.Mutex
	text   string
	at     client.Position
}

func (j *journal) state() client.State {
	return client.State{
		Apply: func(at client.Position, command []byte) (any, error) {
			j.mu.Lock()
			defer j.mu.Unlock()
			j.text, j.at = j.text+string(command), at
			return nil, nil
		},
		Checkpoint: func(context.Context, client.Position) (client.Position, []byte, error) {
			j.mu.Lock()
			defer j.mu.Unlock()
			name := fmt.Sprint(j.at)
			j.bucket.Store(name, j.text)
			return j.at, []byte(name), nil
		},
		Fetch: func(_ context.Context, at client.Position, name []byte) (client.Position, error) {
			text, found := j.bucket.Load(string(name))
			if !found {
				return at, fmt.Errorf("there is no object %s", name)
			}
			j.mu.Lock()
			defer j.mu.Unlock()
			j.text, j.at = text.(string), at
			return at, nil
		},
	}
}

func ExampleClient_ImportCheckpoint() {
	c := connect()
	defer c.Close()
	var bucket sync.Map
	bucket.Store("existing", "Monday")
	_, err := c.ImportCheckpoint(ctx, "days", []byte("existing"), client.Options{Create: true})
	check(err)

	first, second := journal{bucket: &bucket}, journal{bucket: &bucket}
	leader, err := c.Replicate(ctx, "days", first.state(), client.Options{})
	check(err)
	_, err = leader.Lead(ctx)
	check(err)
	_, err = leader.Propose(ctx, []byte(", Tuesday"))
	check(err)
	check(leader.Snapshot(ctx)) // takes a checkpoint
	_, err = c.Replicate(ctx, "days", second.state(), client.Options{})
	fmt.Println(second.text, err)
	// Output: Monday, Tuesday <nil>
}
