package supervisor

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/tools/longtest"
)

// A command must not wait for ever if a server has missed its request or lost the answer, and goes on reporting.
func TestLostRequest_Slow(t *testing.T) {
	longtest.Slow(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	config, err := pgx.ParseConfig(clienttest.Start(t).URL())
	must(err)
	c := client.NewFromConfig(config)
	defer c.Close()
	r := roster.New(c, "shop")
	must(r.Prepare(ctx))
	s := newStatus(Config{Name: "a", Log: slog.New(slog.DiscardHandler)})
	listen := func(ctx context.Context) error { return s.listen(ctx, r) }

	_, stop := beside(ctx, listen)
	var servers []roster.Server
	err = poll(ctx, pollServer, func() (_ bool, err error) {
		servers, err = r.Servers(ctx)
		return len(servers) > 0, err
	})
	stop()
	must(err)

	asked, stop := beside(ctx, func(ctx context.Context) error {
		_, err := r.Ask(ctx, servers[0], roster.Request{Action: roster.Pause})
		return err
	})
	defer stop()
	for m, err := range r.Follow(ctx, client.Position{}) {
		must(err)
		if m.Request != nil {
			break
		}
	}
	_, stop = beside(ctx, listen)
	defer stop()
	<-asked.Done()
	if err := context.Cause(asked); !strings.Contains(err.Error(), "has lost contact") {
		t.Errorf("the request ends with %v", err)
	}
}

// A backup that waits for its turn must be refused when the primary steps down.
func TestWaitingBackupIsRefused(t *testing.T) {
	s := &supervisor{status: newStatus(Config{})}
	b := newBackups(&primary{supervisor: s})
	b.request(roster.Request{ID: "second"})
	b.refuseWaiting()
	b.refuseWaiting()
	if len(s.status.answers) != 1 {
		t.Fatalf("there are %d answers", len(s.status.answers))
	}
	if answer := <-s.status.answers; answer.ID != "second" || answer.Error == "" {
		t.Errorf("the answer is %+v", answer)
	}
}
