package client_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
)

// execute runs a statement, as a migration would.
func execute(sql string) {
	conn, err := pgx.Connect(ctx, cluster.URL())
	check(err)
	defer conn.Close(ctx)
	_, err = conn.Exec(ctx, sql)
	check(err)
}

func ExampleClient_Publish() {
	execute("CREATE STREAM clicks WITH (writers = 'any')")
	c := connect()
	defer c.Close()
	receipt, err := c.Publish(ctx, "clicks", client.Event{Data: []byte("home")}, client.Event{Data: []byte("pricing")})
	check(err)
	fmt.Println("the last entry is", receipt.Entry)
	// Output: the last entry is 2
}

// With a request's id as the key, a payment is recorded once, however often the request is repeated.
func ExampleEvent() {
	execute("CREATE STREAM payments (request text PRIMARY KEY, cents bigint) WITH (writers = 'any')")
	c := connect()
	defer c.Close()
	for range 2 {
		receipt, err := c.Publish(ctx, "payments", client.Event{Values: []any{"req-93", 1250}, Idempotent: true})
		check(err)
		fmt.Println("entry", receipt.Entry)
	}
	// Output:
	// entry 1
	// entry 1
}

func ExampleReceipt() {
	execute("CREATE STREAM logins (member text) WITH (writers = 'any', key = 'member')")
	c := connect()
	defer c.Close()
	for _, member := range []string{"anna", "ben", "anna"} {
		receipt, err := c.Publish(ctx, "logins", client.Event{Values: []any{member}})
		check(err)
		fmt.Printf("entry %d is login %d of %s\n", receipt.Entry, receipt.Version, member)
	}
	// Output:
	// entry 1 is login 1 of anna
	// entry 2 is login 1 of ben
	// entry 3 is login 2 of anna
}

// sellTwice sells a seat to two buyers, who have both seen that it is free. It returns the second one's error.
func sellTwice(stream string) error {
	execute("CREATE STREAM " + stream + " (seat text, buyer text) WITH (writers = 'any', key = 'seat')")
	c := connect()
	defer c.Close()
	_, err := c.Publish(ctx, stream, client.Event{Values: []any{"12A", "anna"}, Version: 1})
	check(err)
	_, err = c.Publish(ctx, stream, client.Event{Values: []any{"12A", "ben"}, Version: 1})
	return err
}

func ExampleConflictError() {
	if conflict, ok := errors.AsType[*client.ConflictError](sellTwice("seats")); ok {
		fmt.Println("the seat is at version", conflict.Current) // read its new events, and decide again
	}
	// Output: the seat is at version 1
}

func ExampleConflictError_Error() {
	fmt.Println(sellTwice("tickets"))
	// Output: version conflict: Key (seat, version)=(12A, 1) already exists. The current version is 1.
}

func ExampleConflictError_Unwrap() {
	var refusal interface{ SQLState() string }
	if errors.As(sellTwice("berths"), &refusal) {
		fmt.Println(refusal.SQLState())
	}
	// Output: 23505
}

// The second call goes on where the first has stopped, as a standby or a restarted program would.
func ExampleClient_Consume() {
	c := connect()
	defer c.Close()
	lead(c, "signups", "anna", "ben")
	opts := client.ConsumeOptions{CreateOn: "signups"}
	for range 2 {
		running, stop := context.WithCancel(ctx)
		err := c.Consume(running, "mailer", opts, func(_ context.Context, e client.Entry) error {
			fmt.Printf("welcome, %s\n", e.Data)
			stop()
			return nil
		})
		fmt.Println(err)
		stop()
	}
	// Output:
	// welcome, anna
	// context canceled
	// welcome, ben
	// context canceled
}

func ExampleConsumeOptions() {
	c := connect()
	defer c.Close()
	lead(c, "uploads", "broken.png")
	opts := client.ConsumeOptions{Name: "worker-1", CreateOn: "uploads"}
	fmt.Println(c.Consume(ctx, "thumbnails", opts, func(_ context.Context, e client.Entry) error {
		return fmt.Errorf("cannot read %s", e.Data) // the entry is not acknowledged
	}))
	// Output: cannot read broken.png
}

func ExampleClient_FollowKey() {
	execute("CREATE STREAM tracking (parcel int, state text) WITH (writers = 'any', key = 'parcel')")
	execute("INSERT INTO tracking VALUES (7, 'sent'), (8, 'sent'), (7, 'delivered')")
	c := connect()
	defer c.Close()
	for entry, err := range c.FollowKey(ctx, "tracking", 7, client.Position{}) {
		check(err)
		var state string
		check(entry.Scan(nil, &state))
		fmt.Println(entry.Entry, state)
		if state == "delivered" {
			break
		}
	}
	// Output:
	// 1 sent
	// 3 delivered
}
