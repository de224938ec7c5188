package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/walle-log/walle/client"
)

// counter is a state machine whose commands add their length to a number.
func counter(n *atomic.Int64) client.State {
	return client.State{
		Apply: func(_ client.Position, command []byte) (any, error) { return n.Add(int64(len(command))), nil },
		Snapshot: func() (func(io.Writer) error, error) {
			captured := n.Load()
			return func(w io.Writer) error { _, err := fmt.Fprint(w, captured); return err }, nil
		},
		Restore: func(at client.Position, r io.Reader) (err error) {
			var restored int64
			if at != (client.Position{}) {
				_, err = fmt.Fscan(r, &restored)
			}
			n.Store(restored)
			return err
		},
	}
}

// instances starts two replicas of a counter, of which the first leads.
func instances(c *client.Client, stream string, first, second *atomic.Int64) (leader, follower *client.Replica) {
	leader, err := c.Replicate(ctx, stream, counter(first), client.Options{Name: "anna", Create: true})
	check(err)
	_, err = leader.Lead(ctx)
	check(err)
	follower, err = c.Replicate(ctx, stream, counter(second), client.Options{Name: "ben"})
	check(err)
	return leader, follower
}

func ExampleClient_Replicate() {
	c := connect()
	defer c.Close()
	var visits atomic.Int64
	replica, err := c.Replicate(ctx, "visits", client.State{
		Apply: func(client.Position, []byte) (any, error) { return visits.Add(1), nil },
	}, client.Options{Create: true})
	check(err)
	_, err = replica.Lead(ctx)
	check(err)
	fmt.Println(replica.Propose(ctx, []byte("visit")))
	// Output: 1 <nil>
}

// A state that is stored with its position gets only the later commands after a restart.
func ExampleState() {
	c := connect()
	defer c.Close()
	var disk struct {
		text    string
		applied client.Position
	}
	for _, command := range []string{"a", "b"} {
		replica, err := c.Replicate(ctx, "durable", client.State{
			Applied: disk.applied,
			Apply: func(at client.Position, command []byte) (any, error) {
				disk.text, disk.applied = disk.text+string(command), at
				return nil, nil
			},
		}, client.Options{Create: true})
		check(err)
		_, err = replica.Lead(ctx)
		check(err)
		_, err = replica.Propose(ctx, []byte(command))
		check(errors.Join(err, replica.Close()))
	}
	fmt.Println(disk.text)
	// Output: ab
}

// When the leader stops, another instance continues with the same state.
func ExampleReplica() {
	c := connect()
	defer c.Close()
	anna, ben := instances(c, "failover", new(atomic.Int64), new(atomic.Int64))
	fmt.Println(anna.Propose(ctx, []byte("||")))
	check(anna.Close())
	_, err := ben.Lead(ctx)
	check(err)
	fmt.Println(ben.Propose(ctx, []byte("|")))
	// Output:
	// 2 <nil>
	// 3 <nil>
}

func ExampleReplica_Propose() {
	c := connect()
	defer c.Close()
	leader, follower := instances(c, "proposals", new(atomic.Int64), new(atomic.Int64))
	fmt.Println(leader.Propose(ctx, []byte("|||")))
	fmt.Println(follower.Propose(ctx, []byte("|||")))
	// Output:
	// 3 <nil>
	// <nil> not the leader
}

func ExampleReplica_Update() {
	c := connect()
	defer c.Close()
	var n, copied atomic.Int64
	leader, follower := instances(c, "updates", &n, &copied)
	check(leader.Update(ctx, func(commit func([]byte) (client.Position, error)) error {
		n.Add(2)
		if _, err := commit([]byte("||")); err != nil {
			return errors.Join(err, client.ErrRebuild) // or undo the change
		}
		return nil
	}))
	check(follower.Sync(ctx))
	fmt.Println(n.Load(), copied.Load())
	// Output: 2 2
}

func ExampleReplica_Confirm() {
	c := connect()
	defer c.Close()
	var n atomic.Int64
	leader, follower := instances(c, "local reads", &n, new(atomic.Int64))
	if leader.Confirm(ctx) == nil {
		fmt.Println("linearizable:", n.Load())
	}
	fmt.Println(follower.Confirm(ctx))
	// Output:
	// linearizable: 0
	// not the leader
}

func ExampleReplica_Sync() {
	c := connect()
	defer c.Close()
	var copied atomic.Int64
	leader, follower := instances(c, "follower reads", new(atomic.Int64), &copied)
	_, err := leader.Propose(ctx, []byte("|"))
	check(err)
	check(follower.Sync(ctx))
	fmt.Println(copied.Load())
	// Output: 1
}

func ExampleReplica_Lead() {
	c := connect()
	defer c.Close()
	replica, _ := instances(c, "background work", new(atomic.Int64), new(atomic.Int64))
	for leading, err := replica.Lead(ctx); err == nil; leading, err = replica.Lead(ctx) {
		fmt.Println("the leader's work begins")
		go replica.Close()
		<-leading.Done()
		fmt.Println("and ends")
	}
	// Output:
	// the leader's work begins
	// and ends
}

func ExampleReplica_Leader() {
	c := connect()
	defer c.Close()
	replica, _ := instances(c, "redirects", new(atomic.Int64), new(atomic.Int64))
	fmt.Println("send writes to", replica.Leader().Name)
	// Output: send writes to anna
}

func ExampleReplica_Snapshot() {
	c := connect()
	defer c.Close()
	leader, _ := instances(c, "snapshots", new(atomic.Int64), new(atomic.Int64))
	for range 3 {
		_, err := leader.Propose(ctx, []byte("|"))
		check(err)
	}
	check(leader.Snapshot(ctx))

	var restored atomic.Int64
	_, err := c.Replicate(ctx, "snapshots", counter(&restored), client.Options{ReadOnly: true})
	fmt.Println(restored.Load(), err)
	// Output: 3 <nil>
}

func ExampleReplica_Context() {
	c := connect()
	replica, _ := instances(c, "lifetime", new(atomic.Int64), new(atomic.Int64))
	c.Close()
	<-replica.Context().Done()
	fmt.Println(errors.Is(context.Cause(replica.Context()), client.ErrClosed))
	// Output: true
}

func ExampleReplica_Close() {
	c := connect()
	defer c.Close()
	replica, _ := instances(c, "shutdown", new(atomic.Int64), new(atomic.Int64))
	fmt.Println(replica.Close()) // now it is safe to close the state's files
	// Output: <nil>
}

func ExampleReplica_Resign() {
	c := connect()
	defer c.Close()
	anna, ben := instances(c, "resigning", new(atomic.Int64), new(atomic.Int64))
	for ben.Confirm(ctx) != nil { // anna leads again if ben is not ready in time
		check(anna.Resign(ctx))
		check(ben.Sync(ctx))
	}
	fmt.Println(ben.Leader().Name)
	// Output: ben
}

func ExampleReplica_Lag() {
	c := connect()
	defer c.Close()
	leader, follower := instances(c, "lagging", new(atomic.Int64), new(atomic.Int64))
	_, err := leader.Propose(ctx, []byte("abc"))
	check(err)
	check(follower.Sync(ctx))
	fmt.Println(follower.Lag())
	// Output: 0
}

func ExampleClient_Import() {
	c := connect()
	defer c.Close()
	_, err := c.Import(ctx, "imported", func(w io.Writer) error {
		_, err := fmt.Fprint(w, 1000) // as State.Snapshot would write it
		return err
	}, client.Options{Create: true})
	if !errors.Is(err, client.ErrNotEmpty) { // else an earlier start has imported it
		check(err)
	}
	var n atomic.Int64
	_, err = c.Replicate(ctx, "imported", counter(&n), client.Options{})
	fmt.Println(n.Load(), err)
	// Output: 1000 <nil>
}
