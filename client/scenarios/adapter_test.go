package scenarios

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/client"
)

// TestMain lets the test binary serve as the adapter of the Go client.
func TestMain(m *testing.M) {
	if len(os.Args) < 4 || !strings.HasPrefix(os.Args[1], "postgres:") {
		m.Run()
		return
	}
	c, err := client.New(os.Args[1])
	if err != nil {
		panic(err)
	}
	defer c.Close()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	a := adapter{Client: c, name: os.Args[3], lines: make(chan []string)}
	for i, arg := range os.Args[4:] {
		a.args[i] = number(arg)
	}
	go func() {
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			a.lines <- strings.Fields(in.Text())
		}
	}()
	verbs := map[string]func(context.Context) error{
		"publish": a.publish, "lead": a.lead, "follow": a.follow, "key": a.followKey, "observe": a.observe,
		"consume": a.consume, "queue": a.queue, "work": a.work, "crowd": a.crowd,
	}
	if after := os.Getenv("SECOND_FOLLOWER"); after != "" && (os.Args[2] == "follow" || os.Args[2] == "key") {
		a.followSilently(ctx, number(after))
	}
	err = verbs[os.Args[2]](ctx)
	if ctx.Err() != nil {
		err = nil
	}
	report(err, "stopped")
}

type adapter struct {
	*client.Client
	name  string
	args  [3]int64
	lines chan []string
}

func number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		panic(err)
	}
	return n
}

func report(err error, success ...any) {
	if err != nil {
		fmt.Println("error", kind(err), err)
	} else {
		fmt.Println(success...)
	}
}

func kind(err error) string {
	for name, target := range map[string]error{
		"UnknownOutcome": client.ErrUnknown, "NotLeader": client.ErrNotLeader,
		"Trimmed": client.ErrTrimmed, "Diverged": client.ErrDiverged,
	} {
		if errors.Is(err, target) {
			return name
		}
	}
	if _, ok := errors.AsType[*client.ConflictError](err); ok {
		return "Conflict"
	}
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		return refusal.Code
	}
	return "Error"
}

func (a adapter) publish(ctx context.Context) error {
	for line := range a.lines {
		event := client.Event{Values: []any{line[0], number(line[1])}}
		for _, flag := range line[2:] {
			if flag == "idempotent" {
				event.Idempotent = true
			} else {
				event.Version = number(flag)
			}
		}
		r, err := a.Publish(ctx, a.name, event)
		report(err, "published", r.Entry)
	}
	return nil
}

func (a adapter) lead(ctx context.Context) error {
	for {
		claim, err := a.Campaign(ctx, a.name, client.Options{Lease: time.Duration(a.args[0]) * time.Millisecond})
		if err != nil {
			return err
		}
		fmt.Println("leading", claim.Tail(), claim.Term())
		for claim.Valid() && ctx.Err() == nil {
			select {
			case line := <-a.lines:
				at, err := claim.AppendRow(ctx, line[0], number(line[1]))
				report(err, "appended", at.Entry)
			case <-claim.Context().Done():
			case <-ctx.Done():
			}
		}
		fmt.Println("deposed")
	}
}

func (a adapter) follow(ctx context.Context) error {
	return show(a.Follow(ctx, a.name, client.Position{Entry: a.args[0], Term: a.args[1], Stream: a.args[2]}))
}

func (a adapter) followKey(ctx context.Context) error {
	return show(a.FollowKey(ctx, a.name, a.args[0], client.Position{}))
}

// followSilently starts a follower, and gives it a head start: the client's first one gets a connection of its own.
func (a adapter) followSilently(ctx context.Context, after int64) {
	starting, started := context.WithTimeout(ctx, 200*time.Millisecond)
	go func() {
		for range a.Follow(ctx, a.name, client.Position{Entry: after}) {
			started()
		}
	}()
	<-starting.Done()
}

func (a adapter) crowd(ctx context.Context) error {
	var resumed atomic.Int64
	pages, ctx := errgroup.WithContext(ctx)
	for key := int64(1); key <= a.args[0]; key++ {
		pages.Go(func() error {
			version, n := int64(1), int64(0)
			for e, err := range a.FollowKey(ctx, a.name, key, client.Position{Entry: key, Term: a.args[1]}) {
				version++
				if err != nil || e.Scan(nil, &n) != nil || n != key || e.Version != version {
					return fmt.Errorf("key %d gets entry %d, and error %v", key, e.Entry, err)
				}
				if version > a.args[2] {
					break
				}
				if version == a.args[2] && resumed.Add(1) == a.args[0] {
					fmt.Println("resumed")
				}
			}
			return nil
		})
	}
	return pages.Wait()
}

func show(entries iter.Seq2[client.Entry, error]) error {
	for e, err := range entries {
		if err != nil {
			return err
		}
		var k string
		var n int64
		err = e.Scan(&k, &n)
		report(err, "entry", e.Entry, k, n, e.Term, e.Stream)
	}
	return nil
}

func (a adapter) observe(ctx context.Context) error {
	for leader, err := range a.Observe(ctx, a.name) {
		switch {
		case err != nil:
			return err
		case leader.Term == 0:
			fmt.Println("nobody")
		default:
			fmt.Println("leader", leader.Term)
		}
	}
	return nil
}

func (a adapter) consume(ctx context.Context) error {
	return a.Consume(ctx, a.name, client.ConsumeOptions{Lease: 3 * time.Second}, func(ctx context.Context, e client.Entry) error {
		var k string
		var n int64
		report(e.Scan(&k, &n), "entry", e.Entry)
		return spend(ctx, k, n)
	})
}

func (a adapter) queue(ctx context.Context) error {
	q := a.Queue(a.name)
	for line := range a.lines {
		var changed []int64
		var err error
		switch line[0] {
		case "pause":
			err = q.Pause(ctx)
		case "resume":
			err = q.Resume(ctx)
		case "cancel":
			changed, err = q.Cancel(ctx, number(line[1]))
		case "retry":
			changed, err = q.Retry(ctx, number(line[1]))
		}
		report(err, "changed", len(changed))
	}
	return nil
}

func (a adapter) work(ctx context.Context) error {
	limit := time.Duration(a.args[0]) * time.Millisecond
	return a.Work(ctx, a.name, client.WorkOptions{Handlers: 4, Grace: 2 * time.Second, TimeLimit: limit}, handle)
}

func handle(ctx context.Context, e client.Entry) error {
	var k string
	var n int64
	if err := e.Scan(&k, &n); err != nil {
		return err
	}
	fmt.Println("job", k, e.Attempt, e.Entry)
	switch k {
	case "fail":
		return errors.New("bad \x00\xff '%s $1 bytes" + strings.Repeat("é", 5000))
	case "park":
		return client.Park(errors.New("hopeless"))
	case "postpone":
		return client.Postpone(200 * time.Millisecond)
	case "crash":
		os.Exit(1)
	}
	return spend(ctx, k, n)
}

func spend(ctx context.Context, k string, ms int64) error {
	select {
	case <-time.After(time.Duration(ms) * time.Millisecond):
		fmt.Println("finished", k)
		return nil
	case <-ctx.Done():
		fmt.Println("interrupted", k)
		return ctx.Err()
	}
}
