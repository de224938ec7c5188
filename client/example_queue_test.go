package client_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/walle-log/walle/client"
)

// withOneJob creates a stream with one entry, and a consumer for workers with the same name.
func withOneJob(name string) *client.Client {
	execute("CREATE STREAM " + name + " WITH (writers = 'any')")
	execute("CREATE CONSUMER " + name + " ON " + name + " WITH (readers = 'any', timeout = '10min')")
	execute("INSERT INTO " + name + " VALUES ('job')")
	return connect()
}

// workOnce handles one entry with a result.
func workOnce(c *client.Client, consumer string, result error) {
	running, stop := context.WithCancel(ctx)
	defer stop()
	_ = c.Work(running, consumer, client.WorkOptions{}, func(_ context.Context, e client.Entry) error {
		fmt.Printf("attempt %d: %v\n", e.Attempt, result)
		stop()
		return result
	})
}

func ExamplePostpone() {
	c := withOneJob("calls")
	defer c.Close()
	workOnce(c, "calls", client.Postpone(10*time.Millisecond))
	workOnce(c, "calls", nil)
	// Output:
	// attempt 1: postponed for 10ms
	// attempt 1: <nil>
}

func ExamplePark() {
	c := withOneJob("faxes")
	defer c.Close()
	workOnce(c, "faxes", client.Park(errors.New("no such number")))
	// Output: attempt 1: no such number
}

func ExampleEntry_Remaining() {
	c := withOneJob("payouts")
	defer c.Close()
	running, stop := context.WithCancel(ctx)
	defer stop()
	_ = c.Work(running, "payouts", client.WorkOptions{}, func(_ context.Context, e client.Entry) error {
		fmt.Println("no other worker gets it within a minute:", e.Remaining() > time.Minute)
		stop()
		return nil
	})
	// Output: no other worker gets it within a minute: true
}

// The result has only the entries that were changed.
func ExampleQueue() {
	c := withOneJob("exports")
	defer c.Close()
	q := c.Queue("exports")
	fmt.Println(q.Cancel(ctx, 1))
	fmt.Println(q.Cancel(ctx, 1))
	// Output:
	// [1] <nil>
	// [] <nil>
}

func ExampleClient_Queue() {
	c := connect()
	defer c.Close()
	fmt.Println(c.Queue("").Pause(ctx))
	// Output: "" is not a valid name for a consumer
}

func ExampleQueue_Pause() {
	c := withOneJob("imports")
	defer c.Close()
	fmt.Println(c.Queue("imports").Pause(ctx))
	// Output: <nil>
}

func ExampleQueue_Resume() {
	c := withOneJob("digests")
	defer c.Close()
	check(c.Queue("digests").Pause(ctx))
	check(c.Queue("digests").Resume(ctx))
	workOnce(c, "digests", nil)
	// Output: attempt 1: <nil>
}

func ExampleQueue_SetMaxInFlight() {
	c := withOneJob("crawls")
	defer c.Close()
	fmt.Println(c.Queue("crawls").SetMaxInFlight(ctx, 10))
	// Output: <nil>
}

func ExampleQueue_RunNow() {
	c := withOneJob("hooks")
	defer c.Close()
	workOnce(c, "hooks", client.Postpone(time.Hour))
	fmt.Println(c.Queue("hooks").RunNow(ctx, 1))
	// Output:
	// attempt 1: postponed for 1h0m0s
	// [1] <nil>
}

func ExampleQueue_Retry() {
	c := withOneJob("postcards")
	defer c.Close()
	workOnce(c, "postcards", client.Park(errors.New("no such address")))
	fmt.Println(c.Queue("postcards").Retry(ctx, 1))
	// Output:
	// attempt 1: no such address
	// [1] <nil>
}

// A customer pays before the reminder is due.
func ExampleQueue_Cancel() {
	execute("CREATE STREAM reminders (invoice int, run_at timestamptz) WITH (writers = 'any')")
	execute("CREATE CONSUMER reminder ON reminders WITH (readers = 'any', due = 'run_at', retry_for = '1d')")
	c := connect()
	defer c.Close()
	at, err := c.Publish(ctx, "reminders", client.Event{Values: []any{71, time.Now().AddDate(0, 0, 14)}})
	check(err)
	fmt.Println(c.Queue("reminder").Cancel(ctx, at.Entry))
	// Output: [1] <nil>
}

// A user stops an export while a worker has it.
func ExampleQueue_CancelRunning() {
	c := withOneJob("long_exports")
	defer c.Close()
	execute("RECEIVE FROM long_exports WAIT '1min'")
	fmt.Println(c.Queue("long_exports").Cancel(ctx, 1))
	fmt.Println(c.Queue("long_exports").CancelRunning(ctx, 1))
	// Output:
	// [] <nil>
	// [1] <nil>
}
