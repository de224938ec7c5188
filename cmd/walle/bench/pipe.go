package bench

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// pipe keeps operations in flight on one session. An operation is the output of one call
// of the encoder; it ends with the ReadyForQuery that answers its only Sync.
//
//	sender    begins as many operations as recorder, pace and room allow, stores
//	          them in the ring, and writes their frames at once
//	receiver  reads all answers that have arrived, and records them together
type pipe struct {
	conn     net.Conn
	encode   encoder
	inFlight int // maximum number of operations without an answer
	batch    int // maximum number of operations in one write
	pace     pace
	strict   bool // any error ends the run
	rec      *recorder
	// Optional callbacks. The function begun is called when an operation begins. The function ended is called instead
	// of rec.record.
	begun func(op)
	ended func(end time.Duration, ops ...op)

	ring     []op         // operation n is at n % inFlight until it is answered
	sent     atomic.Int64 // set by the sender, before it writes
	answered atomic.Int64 // set by the receiver, when it has read the ring
	room     chan struct{}

	// Used by the receiver only:
	in      *frames
	done    []op // answered operations that are not recorded yet
	refused *pgconn.PgError
}

// An encoder appends the frames of one operation, including its Sync, and returns how many
// entries and bytes it has.
type encoder func(dst []byte) (frames []byte, entries, bytes int, err error)

const (
	// writeBytes is the approximate size of one write.
	writeBytes = 64 << 10
	// drainTime limits the wait for the last answers. It is longer than append_timeout.
	drainTime = 15 * time.Second
)

// batchOf returns how many operations of the given size go into one write.
func batchOf(bytes int) int { return min(max(writeBytes/max(bytes, 1), 1), 256) }

// run sends operations until ctx ends or the recorder allows no more, and then waits for
// all answers.
func (p *pipe) run(ctx context.Context) error {
	p.rec.offer(p.pace.rate)
	err := p.operate(ctx)
	if ctx.Err() != nil {
		// Record the operations that were due but had not begun at the end, with the time that they have waited.
		// Without them, a cluster that hangs at the end would look fast.
		end := p.rec.over()
		for _, start := range p.pace.overdue(end) {
			p.rec.late(end, op{start: start})
		}
	}
	return err
}

func (p *pipe) operate(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { _ = p.conn.SetDeadline(time.Now().Add(drainTime)) })()
	p.ring = make([]op, p.inFlight)
	p.room = make(chan struct{}, 1)
	p.in = newFrames(p.conn, p.rec.now)
	if p.ended == nil {
		p.ended = p.rec.record
	}
	if p.inFlight == 1 {
		return p.lockstep(ctx)
	}
	ctx, stop := context.WithCancel(ctx)
	received := make(chan error, 1)
	go func() {
		err := p.receive()
		if err != nil {
			_ = p.conn.Close() // the sender may be blocked in a write
		}
		stop()
		received <- err
	}()
	sendErr := p.send(ctx)
	if sendErr != nil {
		_ = p.conn.Close()
	}
	if err := <-received; err != nil {
		return err
	}
	return sendErr
}

// lockstep sends one operation at a time, and needs no second goroutine.
func (p *pipe) lockstep(ctx context.Context) error {
	var out []byte
	for ctx.Err() == nil {
		var err error
		if out, err = p.begin(ctx, out[:0], 1); len(out) == 0 || err != nil {
			return err
		}
		if _, err = p.conn.Write(out); err != nil {
			return err
		}
		for p.answered.Load() < p.sent.Load() {
			if _, err := p.absorb(); err != nil {
				return err
			}
		}
	}
	return nil
}

// begin appends the frames of the operations that are due now. The parameter most limits their number. It appends
// nothing if no more operations may begin.
func (p *pipe) begin(ctx context.Context, out []byte, most int) ([]byte, error) {
	allowed := p.rec.take(min(most, p.batch))
	if allowed == 0 {
		return out, nil
	}
	first, n := p.pace.next(ctx, p.rec.now, allowed)
	p.rec.giveBack(allowed - n)
	for i := range n {
		o := op{start: p.pace.start(first, i)}
		var err error
		if out, o.entries, o.bytes, err = p.encode(out); err != nil {
			return nil, err
		}
		p.ring[p.sent.Load()%int64(p.inFlight)] = o
		p.sent.Add(1)
		if p.begun != nil {
			p.begun(o)
		}
	}
	return out, nil
}

// send sends operations until ctx ends or no more are allowed. It ends with an extra Sync, whose answer tells the
// receiver that no more operations follow.
func (p *pipe) send(ctx context.Context) error {
	var out []byte
	for ctx.Err() == nil {
		room := p.inFlight - int(p.sent.Load()-p.answered.Load())
		if room == 0 {
			select {
			case <-p.room:
			case <-ctx.Done():
			}
			continue
		}
		var err error
		if out, err = p.begin(ctx, out[:0], room); err != nil {
			return err
		}
		if len(out) == 0 {
			break
		}
		if _, err := p.conn.Write(out); err != nil {
			return err
		}
	}
	out, err := (&pgproto3.Sync{}).Encode(out[:0])
	if err == nil {
		_, err = p.conn.Write(out)
	}
	return err
}

func (p *pipe) receive() error {
	for {
		last, err := p.absorb()
		if last || err != nil {
			return err
		}
		select {
		case p.room <- struct{}{}:
		default: // the sender has a token already
		}
	}
}

// absorb reads the answers that have arrived, or waits for one, and records the operations
// that they end. last is true for the answer to the final Sync.
func (p *pipe) absorb() (last bool, err error) {
	for first := true; first || p.in.ready() && !last && err == nil; first = false {
		last, err = p.answer()
	}
	p.ended(p.in.arrival, p.done...)
	p.done = p.done[:0]
	return last, err
}

// answer handles one frame.
func (p *pipe) answer() (last bool, err error) {
	kind, body, err := p.in.take()
	if err != nil {
		return false, fmt.Errorf("the node has broken the connection off: %w", err)
	}
	switch kind {
	case 'E':
		if p.refused, err = refusal(body); err == nil && (p.strict || !survivable(p.refused)) {
			err = p.refused
		}
		return false, err
	case 'Z':
		n := p.answered.Load()
		if n == p.sent.Load() {
			return true, nil
		}
		if p.refused != nil {
			p.rec.fail(p.refused.Code)
			p.refused = nil
		} else {
			p.done = append(p.done, p.ring[n%int64(p.inFlight)])
		}
		p.answered.Add(1)
	}
	return false, nil
}

// refusal decodes an ErrorResponse.
func refusal(body []byte) (*pgconn.PgError, error) {
	var e pgproto3.ErrorResponse
	if err := e.Decode(body); err != nil {
		return nil, err
	}
	return pgconn.ErrorResponseToPgError(&e), nil
}

// survivable reports whether an error affects only one operation, and not all later ones.
func survivable(e *pgconn.PgError) bool {
	switch e.Code {
	case "57P03", "08007", "53100", "53200", "57014":
		return e.Severity == "ERROR"
	}
	return false
}
