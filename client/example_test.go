package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"sync/atomic"

	"github.com/walle-log/walle/client"
)

// Each example is a whole program. It runs against "walle demo", or the cluster in PGHOST and PGPORT, and its output is
// that of a first run.

// Of all programs that run this, one at a time does the work. It first reads what its predecessors have done.
func ExampleClient_Campaign() {
	ctx := context.Background()
	c, err := client.New("") // walle demo; or "postgres://app@db1:7432,db2:7432,db3:7432/walle"
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close() // resigns

	claim, err := c.Campaign(ctx, "migration", client.Options{Name: "anna", Create: true})
	if err != nil {
		log.Fatal(err)
	}
	leading := claim.Context() // ends before another program can lead

	done := make(map[string]bool)
	for entry, err := range c.Read(leading, "migration", client.Position{}) {
		if err != nil {
			log.Fatal(err)
		}
		done[string(entry.Data)] = true
	}
	for _, step := range []string{"copy", "verify"} {
		if done[step] {
			continue
		}
		// Do the step here. Pass claim.Term() to other systems as a fencing token.
		at, err := claim.Append(leading, []byte(step))
		if err != nil {
			log.Fatal(err) // after ErrUnknown, the next leader sees whether the entry is there
		}
		fmt.Println(step, "is entry", at.Entry)
	}
	// Output:
	// copy is entry 1
	// verify is entry 2
}

// Every instance of a service has the same counter. Snapshots keep its log short.
func ExampleClient_Replicate() {
	ctx := context.Background()
	c, err := client.New("")
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	var visits atomic.Int64
	state := client.State{
		Commands: map[string]func(client.Command) (any, error){
			"visit": func(client.Command) (any, error) { return visits.Add(1), nil },
		},
		Snapshot: func() (func(io.Writer) error, error) {
			captured := visits.Load()
			return func(w io.Writer) error { _, err := fmt.Fprint(w, captured); return err }, nil
		},
		Restore: func(at client.Position, r io.Reader) (err error) {
			var restored int64
			if at != (client.Position{}) { // the zero position asks for an empty state
				_, err = fmt.Fscan(r, &restored)
			}
			visits.Store(restored)
			return err
		},
	}
	replica, err := c.Replicate(ctx, "visits", state, client.Options{Name: "10.0.0.1:8080", Create: true})
	if err != nil {
		log.Fatal(err)
	}
	// Instead of waiting, a service would redirect writes to replica.Leader().Name.
	if _, err := replica.Lead(ctx); err != nil {
		log.Fatal(err)
	}
	result, err := replica.Call(ctx, "visit", nil)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("the command has returned", result)

	// After Sync, a read of the local state is linearizable on any instance.
	if err := replica.Sync(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println("visits:", visits.Load())
	// Output:
	// the command has returned 1
	// visits: 1
}

// The leaders of four partitions are spread over the instances that run this.
func ExampleClient_ReplicatePartitions() {
	ctx := context.Background()
	c, err := client.New("")
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	var likes [4]atomic.Int64
	states := make(map[string]client.State)
	for i := range likes {
		states[fmt.Sprint("likes_", i)] = client.State{
			Commands: map[string]func(client.Command) (any, error){
				"like": func(client.Command) (any, error) { return likes[i].Add(1), nil },
			},
		}
	}
	partitions, err := c.ReplicatePartitions(ctx, "likes", states, client.Options{Name: "10.0.0.1:8080", Create: true})
	if err != nil {
		log.Fatal(err)
	}
	defer partitions.Close() // hands them over to the other instances

	const post = 42
	replica := partitions.Replica(fmt.Sprint("likes_", post%len(likes)))
	if _, err := replica.Lead(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println(replica.Call(ctx, "like", nil))
	// Output: 1 <nil>
}

// Two buyers have both seen that a seat is free. Each publishes its first version, so only one gets it.
func ExampleClient_Publish() {
	ctx := context.Background()
	c, err := client.New("")
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	err = c.Define(ctx, "CREATE OR ALTER STREAM seats (seat text, buyer text) WITH (writers = 'any', key = 'seat')")
	if err != nil {
		log.Fatal(err)
	}

	for _, buyer := range []string{"anna", "ben"} {
		receipt, err := c.Publish(ctx, "seats", client.Event{Values: []any{"12A", buyer}, Version: 1})
		var conflict *client.ConflictError
		switch {
		case errors.As(err, &conflict):
			fmt.Println(buyer, "is too late: the seat is at version", conflict.Current)
		case err != nil:
			log.Fatal(err)
		default:
			fmt.Println(buyer, "has the seat, in entry", receipt.Entry)
		}
	}
	// Output:
	// anna has the seat, in entry 1
	// ben is too late: the seat is at version 1
}

// A page shows the history of one parcel, and then its new events until it is delivered.
func ExampleClient_FollowKey() {
	ctx := context.Background()
	c, err := client.New("")
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	err = c.Define(ctx, "CREATE OR ALTER STREAM tracking (parcel int, state text) WITH (writers = 'any', key = 'parcel')")
	if err != nil {
		log.Fatal(err)
	}
	for _, values := range [][]any{{7, "sent"}, {8, "sent"}, {7, "delivered"}} {
		if _, err := c.Publish(ctx, "tracking", client.Event{Values: values}); err != nil {
			log.Fatal(err)
		}
	}

	var after client.Position // store entry.Position to continue from there
	for entry, err := range c.FollowKey(ctx, "tracking", 7, after) {
		if err != nil {
			log.Fatal(err)
		}
		var state string
		if err := entry.Scan(nil, &state); err != nil {
			log.Fatal(err)
		}
		fmt.Println(entry.Entry, state)
		if state == "delivered" {
			break
		}
	}
	// Output:
	// 1 sent
	// 3 delivered
}

// The cluster keeps the consumer's position, so a standby or a restarted program goes on where this one stops.
func ExampleClient_Consume() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	c, err := client.New("")
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if err := c.Create(ctx, "signups", client.StreamOptions{Shared: true}); err != nil {
		log.Fatal(err)
	}
	if _, err := c.Publish(ctx, "signups", client.Event{Data: []byte("anna")}); err != nil {
		log.Fatal(err)
	}

	opts := client.ConsumeOptions{CreateOn: "signups"}
	err = c.Consume(ctx, "mailer", opts, func(_ context.Context, e client.Entry) error {
		fmt.Printf("welcome, %s\n", e.Data)
		stop() // a service would go on
		return nil
	})
	fmt.Println(err)
	// Output:
	// welcome, anna
	// context canceled
}

// Eight handlers share the jobs. One that fails comes again, and the later ones of its key wait for it.
func ExampleClient_Work() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	c, err := client.New("")
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	err = c.Define(ctx,
		"CREATE OR ALTER STREAM parcels (parcel text, step text) WITH (writers = 'any', key = 'parcel')",
		"CREATE OR ALTER CONSUMER notifier ON parcels WITH (readers = 'any', retry_delay = '10ms', retry_for = '1d')")
	if err != nil {
		log.Fatal(err)
	}
	for _, step := range []string{"packed", "sent"} {
		if _, err := c.Publish(ctx, "parcels", client.Event{Values: []any{"p7", step}}); err != nil {
			log.Fatal(err)
		}
	}

	err = c.Work(ctx, "notifier", client.WorkOptions{Handlers: 8}, func(_ context.Context, job client.Entry) error {
		var step string
		if err := job.Scan(nil, &step); err != nil {
			return client.Park(err) // no retry would help
		}
		fmt.Printf("version %d, attempt %d: %s\n", job.Version, job.Attempt, step)
		if step == "sent" {
			stop() // a service would go on
		} else if job.Attempt == 1 {
			return errors.New("the mail server is busy")
		}
		return nil
	})
	fmt.Println(err)
	// Output:
	// version 1, attempt 1: packed
	// version 1, attempt 2: packed
	// version 2, attempt 1: sent
	// context canceled
}
