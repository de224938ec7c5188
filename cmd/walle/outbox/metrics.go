package outbox

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/pghost"
	"github.com/walle-log/walle/internal/quote"
)

// metrics watches the table on a separate connection, so the metrics stay correct while the relay stands by or is
// stuck.
type metrics struct {
	relaying atomic.Bool
	watched  atomic.Pointer[source] // nil until the relay has found the table
	backlog  backlog
}

// A source is where a session of the relay has found the table.
type source struct {
	shape
	database *pgx.ConnConfig
}

const watchEvery = time.Second

// serve watches the table and answers /metrics, until stop is called.
func (m *metrics) serve(listener net.Listener, o *options) (stop func()) {
	registry := prometheus.NewRegistry()
	gauge := func(name, help string, value func() float64) {
		opts := prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: prometheus.Labels{"stream": strings.ToValidUTF8(o.stream, "?")}}
		registry.MustRegister(prometheus.NewGaugeFunc(opts, value))
	}
	gauge("walle_outbox_relaying", "1 if this process has the claim and relays.",
		func() float64 { return map[bool]float64{true: 1}[m.relaying.Load()] })
	gauge("walle_outbox_oldest_row_seconds", "How long this process has seen the oldest row wait; 0 if none waits.",
		func() float64 { return m.backlog.age(time.Now()).Seconds() })
	routes := http.NewServeMux()
	routes.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	server := &http.Server{Handler: routes, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: time.Minute}

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = server.Serve(listener) })
	running.Go(func() {
		for backoff.Sleep(ctx, watchEvery) {
			m.watch(ctx, o.timeout)
		}
	})
	return func() {
		cancel()
		_ = server.Close()
		running.Wait()
	}
}

// watch polls the table for waiting rows. It returns silently after any failure, since the relay runs into the same
// failure and reports it. The reported age of the waiting rows keeps growing meanwhile. watch also returns when the
// relay has reconnected, perhaps to another server.
func (m *metrics) watch(ctx context.Context, timeout time.Duration) {
	watched := m.watched.Load()
	if watched == nil {
		return
	}
	conn, err := pgx.ConnectConfig(ctx, pghost.Reread(watched.database))
	if err != nil {
		return
	}
	defer conn.Close(ctx)
	for m.watched.Load() == watched {
		began := time.Now()
		if m.observe(ctx, conn, timeout) != nil || !backoff.Sleep(ctx, max(watchEvery, pausePerPoll*time.Since(began))) {
			return
		}
	}
}

// waitingQuery returns the lowest and the highest id of the waiting rows, in the table or in the stored batch.
const waitingQuery = `SELECT least(first_id, (SELECT min(%[1]s) FROM %[2]s)), greatest(first_id, (SELECT max(%[1]s) FROM %[2]s)) FROM %[3]s`

func (m *metrics) observe(ctx context.Context, conn *pgx.Conn, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	table := m.watched.Load()
	var lowest, highest *int64
	err := pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{BeginQuery: beginSQL(timeout) + "; " + yieldLocks}, func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, fmt.Sprintf(waitingQuery, quote.Delimited(table.id), table.name, table.state)).Scan(&lowest, &highest)
	})
	switch {
	case err != nil:
		return err
	case lowest == nil:
		m.backlog.clear()
	default:
		m.backlog.saw(time.Now(), *lowest, *highest)
	}
	return nil
}
