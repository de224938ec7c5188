package client_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/walle-log/walle/client"
)

// A failed entry comes again, and the later ones of its key wait for it.
func ExampleClient_Work() {
	execute("CREATE STREAM parcels (parcel text, step text) WITH (writers = 'any', key = 'parcel')")
	execute("CREATE CONSUMER tracker ON parcels WITH (readers = 'any', retry_delay = '10ms')")
	execute("INSERT INTO parcels (parcel, step) VALUES ('p7', 'packed'), ('p7', 'sent')")
	c := connect()
	defer c.Close()
	running, stop := context.WithCancel(ctx)
	defer stop()
	fmt.Println(c.Work(running, "tracker", client.WorkOptions{Handlers: 8}, func(_ context.Context, e client.Entry) error {
		var step string
		if err := e.Scan(nil, &step); err != nil {
			return err
		}
		fmt.Printf("version %d, attempt %d: %s\n", e.Version, e.Attempt, step)
		if step == "sent" {
			stop()
		} else if e.Attempt == 1 {
			return errors.New("the mail server is busy")
		}
		return nil
	}))
	// Output:
	// version 1, attempt 1: packed
	// version 1, attempt 2: packed
	// version 2, attempt 1: sent
	// context canceled
}

func ExampleWorkOptions() {
	c := connect()
	defer c.Close()
	lead(c, "videos", "cat.mp4")
	running, stop := context.WithCancel(ctx)
	defer stop()
	opts := client.WorkOptions{Name: "encoder-1", CreateOn: "videos"}
	_ = c.Work(running, "encoder", opts, func(ctx context.Context, e client.Entry) error {
		stop() // the handler may still finish, within opts.Grace
		fmt.Println(string(e.Data), ctx.Err())
		return nil
	})
	// Output: cat.mp4 <nil>
}

func ExampleEntry_Raw() {
	execute("CREATE STREAM rebates (amount numeric) WITH (writers = 'any')")
	execute("INSERT INTO rebates VALUES (12.50)")
	c := connect()
	defer c.Close()
	running, stop := context.WithCancel(ctx)
	defer stop()
	opts := client.WorkOptions{CreateOn: "rebates", Text: true}
	_ = c.Work(running, "printer", opts, func(_ context.Context, e client.Entry) error {
		columns, values := e.Raw()
		fmt.Printf("%s = %s\n", columns[0].Name, values[0])
		stop()
		return nil
	})
	// Output: amount = 12.50
}

func ExampleClient_ConsumeBatches() {
	c := connect()
	defer c.Close()
	lead(c, "articles", "ants", "bees", "cats")
	running, stop := context.WithCancel(ctx)
	defer stop()
	opts := client.ConsumeOptions{CreateOn: "articles"}
	_ = c.ConsumeBatches(running, "search", 500, opts, func(_ context.Context, batch []client.Entry) error {
		for _, e := range batch { // in one transaction or request
			fmt.Printf("%s ", e.Data)
		}
		if batch[len(batch)-1].Entry == 3 {
			stop()
		}
		return nil
	})
	// Output: ants bees cats
}
