package session

import (
	"context"
	"errors"
	"math"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// Counters is one session's view of the counters (sequences) that number the rows of tables. To draw is to take
// numbers from a counter. Counters implements pgcatalog.SessionCounters.
type Counters struct {
	session *Session
	current map[query.OID]int64 // currval() for each table
	latest  query.OID           // the table of the last draw, for lastval(); 0 if lastval() returns an entry_id
	ahead   drawnAhead
	pending pendingDraw
}

// Draw takes count consecutive numbers, and returns the first.
func (c *Counters) Draw(ctx context.Context, d *state.Desc, count int) (int64, error) {
	return c.draw(ctx, d, count, sequencer.Authority{}) // the sequencer checks the role when the rows arrive
}

func (c *Counters) draw(ctx context.Context, d *state.Desc, count int, by sequencer.Authority) (int64, error) {
	before, err := c.take(ctx, d, count, by)
	if err != nil {
		return 0, err
	}
	if name, greatest := sequenceOf(d); before > greatest-int64(count) {
		hint := "Give the column the type bigint with ALTER TABLE, or move the counter with setval()."
		if greatest == math.MaxInt64 {
			hint = "Move the counter to a range of unused numbers with setval()."
		}
		return 0, pgerror.Newf(pgerrcode.SequenceGeneratorLimitExceeded, "nextval: reached maximum value of sequence \"%s\" (%d)", name, greatest).
			WithHint("%s", hint)
	}
	c.setCurrent(d, before+int64(count))
	c.latest = StreamOID(d.ID)
	return before + 1, nil
}

// take gets count consecutive numbers, from those drawn ahead if possible, and otherwise from the sequencer. It
// returns the number just before the first of them.
func (c *Counters) take(ctx context.Context, d *state.Desc, count int, by sequencer.Authority) (before int64, err error) {
	if !c.hasAhead(d, count) {
		c.ahead = drawnAhead{} // discard them: using them later would break the ascending order
		return c.ask(ctx, d, count, by)
	}
	before = c.ahead.before
	c.ahead.before, c.ahead.count = before+int64(count), c.ahead.count-count
	return before, nil
}

func (c *Counters) hasAhead(d *state.Desc, count int) bool {
	return c.ahead.table == d.ID && count <= c.ahead.count && c.session.reader.Offset() <= c.ahead.until
}

// DrawAhead draws, in one round trip, the numbers that an INSERT needs and the numbers for the statements that are
// pipelined after it. The parameter count is how many numbers the INSERT needs. The callback following returns how many
// numbers the later statements need, and the input offset at which those statements end.
func (c *Counters) DrawAhead(ctx context.Context, d *state.Desc, count int, following func() (count int, until int64)) error {
	if count == 0 || IsNew(d) || c.hasAhead(d, count) {
		return nil
	}
	more, until := following()
	count += more
	before, err := c.ask(ctx, d, count, sequencer.Authority{})
	if err == nil && before <= math.MaxInt64-int64(count) { // otherwise the sequencer has handed out none
		c.ahead = drawnAhead{table: d.ID, before: before, count: count, until: until}
	}
	return err
}

// ask draws the given count of numbers at the table's sequencer, and returns the number just before the first of them.
// The count may be 0.
func (c *Counters) ask(ctx context.Context, d *state.Desc, count int, by sequencer.Authority) (before int64, err error) {
	s := c.session
	if IsNew(d) {
		return s.tx.draft.tables.draw(d, int64(count)), nil
	}
	s.life.Turns().Pause()
	req := sequencer.Request{Stream: d.ID, Name: s.tx.draft.committedName(d), Timeout: s.settings.AppendTimeout(), Authority: by}
	if count == 0 {
		before, err = s.node.cfg.Sequencer.LastDrawn(ctx, req)
	} else {
		before, err = s.node.cfg.Sequencer.Draw(ctx, req, int64(count))
	}
	if err != nil {
		return 0, s.node.explainShared(d, nil, failure.Ended(ctx, err))
	}
	return before, nil
}

func (c *Counters) setCurrent(d *state.Desc, number int64) {
	if c.current == nil {
		c.current = make(map[query.OID]int64)
	}
	c.current[StreamOID(d.ID)] = number
}

// move transfers currval() and lastval() from a new table's provisional id to its real id. If the parameter to is 0,
// move forgets both values.
func (c *Counters) move(from, to replication.StreamID) {
	number, drawn := c.current[StreamOID(from)]
	if !drawn {
		return
	}
	delete(c.current, StreamOID(from))
	var next query.OID
	if to != 0 {
		next = StreamOID(to)
		c.current[next] = number
	}
	if c.latest == StreamOID(from) {
		c.latest = next
	}
}

// NoteAppend makes lastval() return an entry_id again when the session appends to a stream that is not a table.
func (c *Counters) NoteAppend(d *state.Desc) {
	if !d.Schema.IsTable() {
		c.latest = 0
	}
}

// sequenceOf returns the name and the greatest number of a table's counter.
func sequenceOf(d *state.Desc) (name string, greatest int64) {
	column := d.Schema.Columns[d.Schema.Counter.Column-1]
	return d.Schema.SequenceName(d.Name), column.CounterMax()
}

// find returns a table with a counter.
func (c *Counters) find(table query.OID) (d state.Desc, ok bool) {
	d, ok = (&Resolver{session: c.session}).findByOID(table)
	_, counts := d.Schema.CounterIndex()
	return d, ok && counts
}

// findToChange is find for a function that moves the counter.
func (c *Counters) findToChange(table query.OID, function string) (state.Desc, error) {
	d, ok := c.find(table)
	switch {
	case !ok:
		return d, errNoCounter
	case c.session.settings.ReadOnly():
		return d, pgerror.Newf(pgerrcode.ReadOnlySQLTransaction, "cannot execute %s() in a read-only transaction", function)
	}
	return d, c.pending.beforeMove()
}

var errNoCounter = pgerror.Newf(pgerrcode.FeatureNotSupported, "only an append draws an entry_id").
	WithHint("Use RETURNING entry_id, or declare a bigserial column in CREATE TABLE.")

// NextValue is nextval().
func (c *Counters) NextValue(ctx context.Context, table query.OID) (int64, error) {
	d, err := c.findToChange(table, "nextval")
	if err != nil {
		return 0, err
	}
	permit := c.session.access.PermitInTransaction(&d, rights.Insert)
	authority, err := permit.Authority()
	if err != nil {
		return 0, err
	}
	return c.draw(ctx, &d, 1, authority)
}

// SetValue is setval().
func (c *Counters) SetValue(ctx context.Context, table query.OID, value int64, called bool) error {
	s := c.session
	d, err := c.findToChange(table, "setval")
	if err != nil {
		return err
	}
	s.life.Turns().Pause()
	if err := c.mustOwn(ctx, d); err != nil {
		return err
	}
	name, greatest := sequenceOf(&d)
	if value < 1 || value > greatest {
		return pgerror.Newf(pgerrcode.NumericValueOutOfRange, "setval: value %d is out of bounds for sequence \"%s\" (1..%d)", value, name, greatest)
	}
	c.ahead = drawnAhead{}
	if set := (state.CounterSet{ID: d.ID, Value: value, Called: called}); IsNew(&d) {
		s.tx.draft.tables.setCounter(d.ID, set.Applied(state.Counted{}))
	} else {
		err = s.node.cfg.Catalog.Statements.SetCounter(ctx, set)
	}
	if errors.As(err, new(*catalog.UnheardError)) {
		return &engine.Error{Op: "alter", Stream: d.ID, Name: d.Name, Kind: engine.KindUnknown,
			Detail: "The counter is set, but the table's sequencer may not know that yet.", Hint: "Call setval() again."}
	}
	if err == nil && called {
		c.setCurrent(&d, value)
	}
	return engine.Named(err, d.Name)
}

// mustOwn checks the table's owner in a fresh catalog, because no other node checks who has set a counter.
func (c *Counters) mustOwn(ctx context.Context, d state.Desc) error {
	s := c.session
	if IsNew(&d) {
		return s.access.MustOwn(d)
	}
	if _, err := s.node.cfg.Catalog.Refresh(ctx); err != nil {
		return engine.Named(err, d.Name)
	}
	now, exists := s.Catalog().StreamByID(d.ID)
	if !exists {
		return d.Ref().ErrorOf("alter", engine.KindNoStream)
	}
	return s.access.MustOwn(now)
}

// CounterState returns last_value and is_called.
func (c *Counters) CounterState(ctx context.Context, table query.OID) (value int64, called bool, err error) {
	d, ok := c.find(table)
	if !ok {
		return 0, false, errNoCounter
	}
	if err := c.session.access.MayUse(&d, rights.Select); err != nil {
		return 0, false, err
	}
	last, err := c.ask(ctx, &d, 0, sequencer.Authority{})
	if err != nil {
		return 0, false, err
	}
	if IsNew(&d) {
		d.Counted = c.session.tx.draft.tables.counter(&d)
	}
	if last == 0 || last+1 == d.Counted.Announced {
		return last + 1, false, nil
	}
	_, greatest := sequenceOf(&d)
	return min(last, greatest), true, nil
}

// drawnAhead holds the counter numbers that a session has drawn in advance and not used yet.
type drawnAhead struct {
	table  replication.StreamID
	before int64 // the number just before the next unused one
	count  int
	until  int64 // the wire.Reader.Offset after the last message that may use them
}
