package sequencer

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/replication"
)

// A session draws the numbers of a table's counter before it makes its rows, with a request of its own. The sequencer
// answers from a block that it has reserved in the catalog (state.Counted), so a draw writes nothing.
//
// Blocks do not overlap, so no number is drawn twice, whatever the clocks do. The guarantee that a later draw gets a
// greater number depends on the lease (S14). The sequencer reads its block first, and checks its lease afterwards.
// Otherwise:
//
//  1. A finds its lease valid, and stalls. B takes over, and reserves the numbers 1 to 10.
//  2. A reserves 11 to 20, and hands out 11.
//  3. B has not heard of that, and hands out 2.
//
// What is left of a block is lost when its node stops, or another node takes over without a handover. To keep such gaps
// small compared to the table, a sequencer reserves only about as many numbers as its node has already handed out.

const (
	// reserveMax is the most numbers that a sequencer reserves beyond those that it was asked for.
	reserveMax = 1 << 15
	// reserveShare also limits those extra numbers to a fraction of the numbers that the column's type has left.
	// Reserved numbers are lost in a restart, so without this limit two restarts could use up a smallserial.
	reserveShare = 256
	// reservePatience is how long a reservation may hold up the sequencer. After that, sessions have to ask again.
	reservePatience = 20 * time.Millisecond
)

// Draw takes count consecutive numbers from a table's counter, and returns the number before the first of them. If
// the numbers would overflow, Draw takes none. With a count of 0, Draw returns the counter's current value. req must
// have no rows.
//
// After a restore or a recovery, Draw waits beyond the request's timeout while the sequencer searches the table for
// its greatest number.
func (s *Service) Draw(ctx context.Context, req Request, count int64) (before int64, err error) {
	req.draw, req.Early, req.Timeout = &count, true, cmp.Or(req.Timeout, timeoutDefault)
	delay := backoff.Delay{Min: time.Millisecond, Max: 50 * time.Millisecond}
	for giveUp := time.Now().Add(req.Timeout); ; delay.Wait(ctx) {
		r, err := s.ask(ctx, req)
		if err == nil && len(r.Versions) == 1 {
			return r.Versions[0], nil
		}
		if err != nil && (engine.KindOf(err) != engine.KindNoQuorum || time.Now().After(giveUp)) {
			return 0, err
		}
	}
}

// answerDraw answers a request of Service.Draw. The answer's Versions holds the result of Draw, or is empty if the
// session has to ask again. Numbers do not depend on the appends in flight, so a copy of the answer is sent ahead of
// those appends.
func (q *sequencer) answerDraw(j *job) error {
	if q.counter == nil {
		s := q.service
		q.counter = &counter{sequencer: q, position: s.positions.resume(s.cfg.Catalog.Snapshot(), q.stream, max(s.cfg.Random(), 1))}
	}
	d := j.decision()
	before, ok, err := q.counter.draw(*j.draw)
	d.Err = err
	if ok {
		d.Versions = []int64{before}
	}
	if err := q.flight.add(d); err != nil {
		return err
	}
	if !q.flight.empty() {
		j.inlet.replier.early(j.number, &d.answer)
	}
	return nil
}

// counter hands out a table's numbers for the duration of one claim. Only the sequencer's goroutine uses its fields.
type counter struct {
	sequencer *sequencer
	*position

	reserved chan error // gets the outcome of the reservation that is under way; nil if there is none
	patience time.Time  // until when a draw may wait for the reservation
}

// draw implements Service.Draw on the sequencer. ok is false if the numbers are not available yet, and the session
// has to ask again.
func (c *counter) draw(count int64) (before int64, ok bool, err error) {
	q := c.sequencer
	for {
		d, _ := q.service.cfg.Catalog.Snapshot().StreamByID(q.stream)
		column, counts := d.Schema.CounterIndex()
		if !counts {
			return 0, false, refusal(engine.KindMoving, "The table has no counter.")
		}
		if period, valid := q.claim.Period(); !valid || period != q.period { // the next batch renews the lease
			return 0, false, nil
		}
		c.follow(d.Counted)
		before, left := c.last, d.Counted.Last-c.last
		ahead := min(c.drawn, reserveMax, max(0, d.Schema.Columns[column].CounterMax()-before)/reserveShare)
		if count > math.MaxInt64-before {
			return before, true, nil
		}
		if d.Counted.Doubted == 0 && count <= left {
			c.last, c.drawn = c.last+count, c.drawn+count
			if count > 0 && left-count < ahead/2 {
				c.reserveAhead(d, ahead)
			}
			return before, true, nil
		}
		c.reserve(d, count+ahead)
		if done, err := c.awaitReserved(); !done || err != nil {
			return 0, false, err
		}
	}
}

// follow moves c to the block of numbers that the catalog shows. If that block has another owner, c treats it as used
// up.
func (c *counter) follow(now state.Counted) {
	switch {
	case now.Owner != c.owner:
		c.last = now.Last
	case now.Block != c.block:
		c.block, c.last = now.Block, now.Base
	}
}

// reserveAhead extends the block of numbers before it runs out. If that reservation fails, only a draw that needs the
// additional numbers is affected.
func (c *counter) reserveAhead(d state.Desc, count int64) {
	select {
	case <-c.reserved: // d may predate the reservation that has just ended, so leave the decision to the next draw
		c.reserved = nil
	default:
		c.reserve(d, count)
	}
}

// reserve starts a reservation, unless one is under way.
func (c *counter) reserve(d state.Desc, count int64) {
	if c.reserved != nil {
		return
	}
	reserved := make(chan error, 1)
	c.reserved, c.patience = reserved, time.Now().Add(reservePatience)
	c.sequencer.service.running.Go(func() { reserved <- c.propose(d, count) })
}

func (c *counter) awaitReserved() (done bool, err error) {
	if len(c.reserved) > 0 {
		err = <-c.reserved
	} else {
		select {
		case err = <-c.reserved:
		case <-time.After(time.Until(c.patience)):
			return false, nil
		}
	}
	c.reserved = nil
	return true, err
}

// propose reserves numbers in the catalog, on a goroutine of its own. It also returns nil if the catalog refuses the
// reservation because another change came first. The draw then finds no numbers, and reserves again.
func (c *counter) propose(d state.Desc, count int64) (err error) {
	q := c.sequencer
	ch := &state.NumbersReserved{ID: d.ID, Owner: c.owner, Count: count, Doubted: d.Counted.Doubted}
	if ch.Doubted != 0 {
		if ch.Greatest, err = c.greatest(d); err != nil {
			return &engine.Error{Op: "append", Kind: engine.KindNoQuorum, Err: err,
				Detail: "After a restore or a recovery, the counter has to read the table, or a call of setval(): " + err.Error() + "."}
		}
	}
	ctx, cancel := context.WithTimeout(q.ctx, q.service.quorumTimeout())
	defer cancel()
	switch out, err := q.service.cfg.Catalog.Propose(ctx, "append", ch); {
	case err == nil, out.Err != nil:
		return nil
	case engine.KindOf(err) == engine.KindDiskFull:
		return err
	}
	return refusal(engine.KindNoQuorum, "The table's counter cannot reserve numbers: a majority of the nodes with the catalog does not answer.")
}

// greatest reads the entries whose numbers the counter may have forgotten in a restore or a recovery, and returns the
// greatest value of the counter's column, or 0.
func (c *counter) greatest(d state.Desc) (greatest int64, err error) {
	q := c.sequencer
	_, err = q.service.Scan(q.ctx, d, d.Counted.Sure, func(e *replication.Entry) error {
		q.stir()
		if now, _ := q.service.cfg.Catalog.Snapshot().StreamByID(d.ID); now.Counted.Doubted != d.Counted.Doubted {
			return state.ErrMovedOn // a call of setval has made the search unnecessary
		}
		greatest = max(greatest, numberOf(d.Schema, e.Data))
		return nil
	})
	if err == state.ErrMovedOn { // the catalog refuses the reservation
		return 0, nil
	}
	return greatest, err
}

// numberOf returns the value of the counter's column in a row; 0 if that is null or negative.
func numberOf(schema *state.Schema, data []byte) (number int64) {
	field, _ := row.Field(data, schema.Counter.Column-1) // a malformed row is never appended
	if len(field) == 0 || int8(field[0]) < 0 {
		return 0
	}
	for _, b := range field {
		number = number<<8 | int64(b)
	}
	return number
}
