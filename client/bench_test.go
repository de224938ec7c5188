package client_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/client"
)

const inFlight = 1024

// BenchmarkPipeline compares Send with the cheapest pipeline that the protocol allows. An iteration is a turn for each.
func BenchmarkPipeline(b *testing.B) {
	for _, size := range []int{100, 1024} {
		b.Run(fmt.Sprint(size, "B"), func(b *testing.B) {
			const turn = 8 * inFlight
			f, data := newFixture(b), make([]byte, size)
			claim, raw := f.campaign(f.client()), newFixture(b).rawPipeline()
			var clientTime, rawTime time.Duration
			for b.Loop() {
				rawTime += timed(func() { raw(data, turn) })
				clientTime += timed(func() { f.pipeline(claim, data, turn) })
			}
			b.ReportMetric(float64(b.N*turn)/clientTime.Seconds(), "client-appends/s")
			b.ReportMetric(float64(b.N*turn)/rawTime.Seconds(), "raw-appends/s")
			b.ReportMetric(rawTime.Seconds()/clientTime.Seconds(), "client/raw")
		})
	}
}

func timed(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

func (f *fixture) pipeline(claim *client.Claim, data []byte, count int) {
	var window [inFlight]*client.Pending
	for i := range count + inFlight {
		if i >= inFlight {
			if _, err := window[i%inFlight].Wait(f.ctx); err != nil {
				f.Fatal(err)
			}
		}
		if i < count {
			window[i%inFlight] = claim.Send(f.ctx, data)
		}
	}
}

// rawPipeline returns a function that appends with a prepared statement: no ids, no RETURNING, and no copy for a retry.
func (f *fixture) rawPipeline() func(data []byte, count int) {
	conn, err := pgconn.Connect(f.ctx, cluster.URL())
	f.ok(err)
	name := pgx.Identifier{f.stream}.Sanitize()
	f.ok(conn.Exec(f.ctx, "CLAIM STREAM "+name).Close())
	_, err = conn.Prepare(f.ctx, "insert", "INSERT INTO "+name+" (data) VALUES ($1)", nil)
	f.ok(err)
	f.ok(conn.SyncConn(f.ctx))
	raw, err := conn.Hijack()
	f.ok(err)
	f.Cleanup(func() { raw.Conn.Close() })
	wire := pgproto3.NewFrontend(raw.Conn, raw.Conn)
	return func(data []byte, count int) {
		window := make(chan struct{}, inFlight)
		go func() {
			bind := &pgproto3.Bind{PreparedStatement: "insert", ParameterFormatCodes: []int16{1}, Parameters: [][]byte{data}}
			for i := range count {
				window <- struct{}{}
				wire.SendBind(bind)
				wire.SendExecute(&pgproto3.Execute{})
				wire.SendSync(&pgproto3.Sync{})
				if len(window) == inFlight || i == count-1 {
					_ = wire.Flush() // then Receive fails too
				}
			}
		}()
		for answered := 0; answered < count; {
			switch msg, err := wire.Receive(); msg := msg.(type) {
			case nil, *pgproto3.ErrorResponse:
				f.Fatal(msg, err)
			case *pgproto3.ReadyForQuery:
				<-window
				answered++
			}
		}
	}
}

// BenchmarkReplay measures how fast a new replica catches up with small commands.
func BenchmarkReplay(b *testing.B) {
	const commands = 1_000_000
	f := newFixture(b)
	claim := f.campaign(f.client())
	group := slices.Repeat([][]byte{[]byte("\xf8a command of thirty-two bytes...")}, commands/50)
	for range 50 {
		_, err := claim.Append(f.ctx, group...)
		f.ok(err)
	}
	for b.Loop() {
		applied := 0
		state := client.State{Apply: func(client.Position, []byte) (any, error) { applied++; return nil, nil }}
		r, err := f.client().Replicate(f.ctx, f.stream, state, client.Options{ReadOnly: true})
		f.ok(err)
		f.ok(r.Close())
		if applied != commands {
			b.Fatal(applied)
		}
	}
	b.ReportMetric(float64(b.N*commands)/b.Elapsed().Seconds(), "commands/s")
}

func reportTimes(b *testing.B, times []time.Duration) {
	slices.Sort(times)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(times[len(times)/2].Seconds()*1000, "median-ms")
	b.ReportMetric(times[len(times)-1].Seconds()*1000, "max-ms")
}

// succession measures the time from a leader's end until the first append of the program that has been waiting.
func (f *fixture) succession(lease time.Duration, end func(*client.Claim, *network)) time.Duration {
	first, network := f.faultyClient()
	defer first.Close()
	next := f.client()
	defer next.Close()
	claim, err := first.Campaign(f.ctx, f.stream, client.Options{Lease: lease})
	f.ok(err)
	done := make(chan error)
	go func() {
		claim, err := next.Campaign(f.ctx, f.stream, client.Options{Lease: lease})
		if err == nil {
			_, err = claim.Append(f.ctx, []byte("next"))
		}
		done <- err
	}()
	for began := time.Now(); time.Since(began) < 100*time.Millisecond; { // the other begins to wait
		f.append(claim, "first")
	}
	return timed(func() { end(claim, network); f.ok(<-done) })
}

// BenchmarkHandOver measures a succession after Resign.
func BenchmarkHandOver(b *testing.B) {
	f := newFixture(b)
	var times []time.Duration
	for b.Loop() {
		times = append(times, f.succession(long, func(c *client.Claim, _ *network) { f.ok(c.Resign(f.ctx)) }))
	}
	reportTimes(b, times)
}

// BenchmarkTakeover measures what a succession takes beyond the lease, when the leader dies just after an append. Its
// sockets close without a word, which is all that the cluster sees of kill -9.
func BenchmarkTakeover(b *testing.B) {
	const lease = time.Second
	f := newFixture(b)
	var times []time.Duration
	for b.Loop() {
		times = append(times, f.succession(lease, func(_ *client.Claim, n *network) { n.cut(true) })-lease)
	}
	reportTimes(b, times)
}

// BenchmarkPause measures the longest wait of a leader that appends continuously, while its node fails.
func BenchmarkPause(b *testing.B) {
	for _, c := range []struct {
		name          string
		fault, repair func(string) error
	}{
		{"killed", cluster.Kill, cluster.Restart},
		{"frozen", cluster.Freeze, cluster.Thaw},
		{"restarted", cluster.Stop, cluster.Restart},
	} {
		b.Run(c.name, func(b *testing.B) {
			f := newFixture(b)
			claim, err := f.client().Campaign(f.ctx, f.stream, client.Options{})
			f.ok(err)
			var times []time.Duration
			for b.Loop() {
				node := f.node()
				times = append(times, f.longestAppend(claim, func() error {
					if err := c.fault(node); err != nil {
						return err
					}
					<-time.After(time.Second)
					return c.repair(node)
				}))
				<-time.After(time.Second)
			}
			reportTimes(b, times)
		})
	}
}

func (f *fixture) longestAppend(claim *client.Claim, during func() error) (longest time.Duration) {
	ctx, cancel := context.WithCancel(f.ctx)
	var fault sync.WaitGroup
	defer fault.Wait()
	fault.Go(func() {
		defer cancel()
		if err := during(); err != nil {
			f.Error(err)
		}
	})
	for ctx.Err() == nil {
		longest = max(longest, timed(func() { f.append(claim, "entry") }))
	}
	return longest
}
