package console

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/internal/backoff"
)

// Demo controls the nodes of walle demo, which the overview can stop and start. Its methods are safe for concurrent
// use.
type Demo interface {
	Names() []string
	Running(node string) bool
	Stop(node string) error
	Start(ctx context.Context, node string) error
}

// DemoConfig returns the configuration for a demo's nodes. It overrides what the user's PG variables may say about
// another cluster.
func DemoConfig(addresses []string) (*pgx.ConnConfig, error) {
	cfg, err := pgx.ParseConfig("postgres://walle@" + strings.Join(addresses, ",") +
		"/walle?sslmode=disable&target_session_attrs=any&connect_timeout=5")
	if err == nil {
		clear(cfg.RuntimeParams)
	}
	return cfg, err
}

type demoNode struct {
	Name    string
	Running bool
}

type demoView struct {
	Nodes   []demoNode
	Writing bool // the sample writer runs
	Stream  string
	Problem *problem
}

// serveDemo is the one panel without a session, since it must work when all nodes are stopped.
func (c *Console) serveDemo(w http.ResponseWriter, r *http.Request) {
	view := demoView{Stream: sampleStream}
	if r.Method == http.MethodPost {
		view.Problem = problemOf(c.actOnDemo(r))
	}
	for _, name := range c.cfg.Demo.Names() {
		view.Nodes = append(view.Nodes, demoNode{name, c.cfg.Demo.Running(name)})
	}
	view.Writing = c.sample.running()
	c.render(w, http.StatusOK, "panel-demo", view)
}

func (c *Console) actOnDemo(r *http.Request) error {
	// A node goes on starting if the user leaves the page.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), statementTimeout)
	defer cancel()
	switch {
	case r.PostFormValue("stop") != "":
		c.saveSamples(ctx)
		return c.cfg.Demo.Stop(r.PostFormValue("stop"))
	case r.PostFormValue("start") != "":
		return c.cfg.Demo.Start(ctx, r.PostFormValue("start"))
	case r.PostFormValue("sample") == "on":
		if err := c.createSampleStream(r.Context()); err != nil {
			return err
		}
		c.sample.start(c.cfg.Cluster)
	case r.PostFormValue("sample") == "off":
		c.sample.stop()
	}
	return nil
}

// saveSamples is called before a node stops. It reads the samples that the nodes have taken since the charts were last
// drawn, which would otherwise be lost.
func (c *Console) saveSamples(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if s, err := c.pool.open(ctx); err == nil {
		defer s.release()
		_, _ = c.history.read(ctx, s, time.Minute) // the charts show which samples are missing
	}
}

const (
	sampleStream   = "sample_orders"
	sampleLease    = 4 * time.Second
	sampleInterval = 50 * time.Millisecond
)

func (c *Console) createSampleStream(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, panelTimeout)
	defer cancel()
	s, err := c.pool.open(ctx)
	if err != nil {
		return err
	}
	defer s.release()
	s.spoiled = true
	return new(results).script(ctx, s, "CREATE STREAM IF NOT EXISTS "+sampleStream+
		" (customer text, item text, amount numeric(10,2)) WITH (retention = '1h')")
}

// sampleWriter appends to the demo, so that there is a leader whose failover one can watch.
type sampleWriter struct {
	mu     sync.Mutex         // guards cancel, and is held while the writer stops
	cancel context.CancelFunc // nil unless it runs
	done   sync.WaitGroup
}

func (w *sampleWriter) running() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cancel != nil
}

func (w *sampleWriter) start(cluster *pgx.ConnConfig) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cancel != nil {
		return
	}
	var ctx context.Context
	ctx, w.cancel = context.WithCancel(context.Background())
	w.done.Go(func() {
		c := client.NewFromConfig(cluster)
		c.Logger = slog.New(slog.DiscardHandler) // the demo's terminal is for the user
		defer c.Close()
		for backoff.Sleep(ctx, sampleInterval) {
			claim, err := c.Campaign(ctx, sampleStream, client.Options{Name: "sample-shop", Lease: sampleLease})
			if err == nil {
				appendSamples(ctx, claim)
				_ = claim.Resign(ctx) // if this fails, the lease expires
			}
			backoff.Sleep(ctx, time.Second) // the demo may have no majority, or the stream was dropped
		}
	})
}

func (w *sampleWriter) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cancel != nil {
		w.cancel()
		w.done.Wait()
		w.cancel = nil
	}
}

// appendSamples returns when an append fails.
func appendSamples(ctx context.Context, claim *client.Claim) {
	customers, items := []string{"anna", "ben", "carla", "dev", "emil"}, []string{"apples", "bread", "coffee", "tea"}
	for backoff.Sleep(ctx, rand.N(2*sampleInterval)) {
		amount := fmt.Sprintf("%d.%02d", 1+rand.N(40), rand.N(100))
		customer, item := customers[rand.N(len(customers))], items[rand.N(len(items))]
		if _, err := claim.AppendRow(ctx, customer, item, amount); err != nil {
			return
		}
	}
}
