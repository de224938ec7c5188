package streams

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

// A program is a client that claims a stream and appends to it, over and over, like an application. A stream has two
// programs. The owner claims the stream again as soon as it has lost its claim. The rival takes the stream now and
// then, and soon releases it.
type program struct {
	run    run
	stream *stream
	who    string
	rival  bool
	rand   *rand.Rand

	node   *rig.Node // the last node it was connected to
	mode   string    // the mode of the next claim
	named  int       // number of payloads so far
	cursor cursor    // what it knows of the stream
	belief belief
	doubt  *doubt // the first append whose outcome is unknown
}

// A doubt is an append whose outcome is unknown.
type doubt struct {
	payloads [][]byte
	first    int64 // id of its first entry, if it is in the log
}

func (r run) newProgram(s *stream, who string) *program {
	return &program{
		run: r, stream: s, who: who, rand: r.Rand(who), mode: r.force(),
		cursor: cursor{stream: s, who: who}, belief: belief{stream: s, who: who, now: r.Now},
	}
}

// live runs until ctx ends.
func (p *program) live(ctx context.Context) {
	defer p.belief.close()
	for ctx.Err() == nil {
		if p.rival && !backoff.Sleep(ctx, time.Duration(3+p.rand.IntN(12))*time.Second) {
			return
		}
		if p.rival && p.stream.large && p.rand.IntN(6) > 0 {
			// Each takeover sends the large group again, so with frequent takeovers no group would ever arrive.
			continue
		}
		p.session(ctx)
	}
}

// session runs one connection, from the claim until the connection ends.
func (p *program) session(ctx context.Context) {
	if members := p.run.Cluster.Near(); p.rand.IntN(4) > 0 {
		p.node = members[(slices.Index(members, p.node)+1)%len(members)]
	} else {
		p.node = p.run.anyNode(p.rand)
	}
	conn, err := p.run.open(ctx, p.node, settings)
	if err != nil {
		backoff.Sleep(ctx, 20*time.Millisecond)
		return
	}
	defer p.hangUp(conn)
	if p.rival {
		p.mode = []string{"FORCE", "NOWAIT", "WAIT"}[p.rand.IntN(3)]
	}
	err = p.claim(ctx, conn, lease+p.stream.patience()) // the old lease has to expire
	p.mode = p.run.force()
	if err != nil || p.catchUp(ctx, conn) != nil || p.settle(ctx, conn) != nil {
		return
	}
	acts := 1 + p.rand.IntN(3000)
	if p.rival {
		acts = 1 + p.rand.IntN(30)
	}
	for range acts {
		if ctx.Err() != nil {
			break
		}
		if err := p.act(ctx, conn); err != nil {
			if code := rig.Code(err); code == "WA001" || code == "55000" {
				p.mode = "WAIT" // another program has the stream now
			}
			return
		}
		p.run.Rest(ctx, 1)
	}
	p.leave(ctx, conn)
}

// claim claims the stream, and fails after maxWait.
func (p *program) claim(ctx context.Context, conn *pgx.Conn, maxWait time.Duration) error {
	ctx, cancel := limit(ctx, conn, maxWait)
	defer cancel()
	renew := "node"
	if p.rand.IntN(4) == 0 {
		renew = "client"
	}
	sql := fmt.Sprintf("CLAIM STREAM %s %s WITH (lease = '%dms', writer = '%s', renew = '%s')", p.stream.Name, p.mode, lease.Milliseconds(), p.who, renew)
	return p.takeClaim(ctx, conn, "claim", sql)
}

// takeClaim runs CLAIM or RENEW, which return the same row.
func (p *program) takeClaim(ctx context.Context, conn *pgx.Conn, what, sql string) error {
	span := history.Span{Call: p.run.Now()}
	var name, writer string
	var term, tail, leaseMS, validMS int64
	err := conn.QueryRow(ctx, sql).Scan(&name, &term, &writer, &tail, &leaseMS, &validMS)
	span.Return = p.run.Now()
	if err != nil {
		p.run.Refused(what, err)
		return err
	}
	until := span.Call + time.Duration(validMS)*time.Millisecond
	if what == "renew" {
		p.belief.renewed(until)
		p.stream.Told(history.Token{Span: span, Source: history.FromRenew, Writer: p.who, Term: term})
		return nil
	}
	p.belief.claimed(term, span.Return, until)
	p.stream.View(history.View{Span: span, Who: p.who, Tail: tail, Claim: term})
	p.stream.led(p.node)
	p.run.Count("claims", 1)
	return p.reachable(tail)
}

// reachable records a violation, and returns an error, if a claim has recovered fewer entries than this program knows.
func (p *program) reachable(tail int64) error {
	if p.cursor.tail > tail {
		p.stream.Complain("%s knows %d entries, but its claim recovered %d", p.who, p.cursor.tail, tail)
		return fmt.Errorf("entries up to %d", tail)
	}
	return nil
}

// catchUp reads the part of the stream that the program does not know.
func (p *program) catchUp(ctx context.Context, conn *pgx.Conn) error {
	ctx, cancel := limit(ctx, conn, 5*p.stream.patience())
	defer cancel()
	view, err := p.cursor.read(ctx, conn, p.run.Now)
	if err != nil {
		p.run.Refused("read", err)
		if rig.Code(err) == "22023" {
			p.cursor.rewind() // the missing entries were trimmed by another program
		}
		return err
	}
	view.Recent = true
	p.stream.View(view)
	if view.Tail < p.cursor.tail {
		return fmt.Errorf("a read ended at %d, before %d", view.Tail, p.cursor.tail) // Check reports this as a violation
	}
	p.belief.is(p.cursor)
	return nil
}

// leave ends a session in one of three ways.
func (p *program) leave(ctx context.Context, conn *pgx.Conn) {
	switch p.rand.IntN(3) {
	case 0: // the connection breaks, without a release
		drop(conn)
	case 1:
		_ = p.release(ctx, conn) // if this fails, hangUp releases the stream
	default:
		p.belief.giveUp() // hangUp closes the session cleanly, which releases the stream
	}
}

// release releases the stream.
func (p *program) release(ctx context.Context, conn *pgx.Conn) error {
	p.belief.giveUp()
	ctx, cancel := limit(ctx, conn, p.stream.patience())
	defer cancel()
	_, err := conn.Exec(ctx, "RELEASE STREAM "+p.stream.Name)
	if err != nil {
		p.run.Refused("release", err)
	}
	return err
}

// hangUp ends a connection. If it closes the session cleanly, that releases the stream, so the
// program gives up its lease first.
func (p *program) hangUp(conn *pgx.Conn) {
	if conn.IsClosed() {
		return
	}
	if p.rand.IntN(2) == 0 {
		drop(conn)
		return
	}
	p.belief.giveUp()
	rig.HangUp(conn)
}
