package state

import (
	"math"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// Counter says that a column of a table is a serial or an identity column.
type Counter struct {
	Column   int      // the column's position, from 1. Its values are big-endian integers
	Identity Identity `json:",omitempty"`
	Start    int64    // the first number
	Name     string   `json:",omitempty"` // the name of its sequence; "" for the default name: see labels.go
}

// continues reports whether c and old are the same counter, ignoring their names. Both may be nil.
func (c *Counter) continues(old *Counter) bool {
	if c == nil || old == nil {
		return c == old
	}
	return c.Column == old.Column && c.Identity == old.Identity && c.Start == old.Start
}

// Identity says how a counter was declared. The values are SQL's keywords.
type Identity string

const (
	Serial    Identity = ""
	ByDefault Identity = "BY DEFAULT"
	Always    Identity = "ALWAYS"
)

// CounterIndex returns the index in Columns of the column with a counter; ok is false if there is none.
func (s *Schema) CounterIndex() (n int, ok bool) {
	if s == nil || s.Counter == nil || s.Columns[s.Counter.Column-1].Dropped {
		return 0, false
	}
	return s.Counter.Column - 1, true
}

// CounterMax returns the greatest number that fits the column of a counter.
func (c Column) CounterMax() int64 {
	const smallint, integer = 21, 23 // the OIDs of these types
	switch c.Type {
	case smallint:
		return math.MaxInt16
	case integer:
		return math.MaxInt32
	}
	return math.MaxInt64
}

func (s *Schema) isCounted(index int) bool { return s.Counter != nil && s.Counter.Column == index+1 }

func (s *Schema) checkCounter() error {
	switch c := s.Counter; {
	case c == nil:
	case !s.Table, c.Column < 1, c.Column == s.Version, c.Column > len(s.Columns), s.Columns[c.Column-1].Tag != 0:
		return Invalid("The counter is not on a column that a table was created with.", "")
	case c.Start < 1, c.Identity != Serial && c.Identity != ByDefault && c.Identity != Always:
		return Invalid("The counter does not start at a positive number, or is of an unknown kind.", "")
	}
	return nil
}

// CheckOptions returns an error if the options o are not allowed for a stream with these columns.
func (s *Schema) CheckOptions(o Options) error {
	if _, counts := s.CounterIndex(); counts && o.Independent == On {
		return Invalid("A table with a serial or identity column cannot be independent: its numbers come from the catalog.",
			"Use a uuid column with DEFAULT gen_random_uuid(), or the column entry_id.")
	}
	return nil
}

// Counted is the state of a table's counter. The catalog does not record each number that is drawn. Instead, a
// sequencer reserves a block, the numbers in (Base, Last], and hands them out from memory. Only the block's Owner may
// do so. sequencer/counter.go has the rules.
type Counted struct {
	Base, Last int64
	Owner      uint64              // a random id that only the owning process knows; 0 if there is no block
	Block      replication.EntryID // the catalog version at which the block began
	// Announced is the number that START or setval(…, false) has named as the next one, or 0.
	Announced int64
	// Doubted is nonzero if rows may have numbers above Last, because of a restore or a recovery. It is the catalog
	// version of that event. The sequencer must then search the rows before it reserves a block.
	Doubted replication.EntryID

	// The remaining fields are 0 before Version12.
	Sure        replication.EntryID // the counter covers the entries up to this one: see counter_saved.go
	Spent       int64               // the greatest Last of a block that a setval or a recovery has ended
	Interrupted uint64              // the Snapshot.Revision of the last setval, restore or recovery
}

// DrawnOnce reports whether it is certain that a table's counter has handed out the given number at most once. After
// a setval that moved the counter back, a number may be handed out twice.
func (s *Snapshot) DrawnOnce(table replication.StreamID, number int64) bool {
	d, ok := s.StreamByID(table)
	return ok && s.cluster >= Version12 && number > d.Counted.Spent
}

// uncounted returns the state of a new counter.
func (s *Schema) uncounted() Counted {
	if s == nil || s.Counter == nil {
		return Counted{}
	}
	return Counted{Last: s.Counter.Start - 1, Announced: s.Counter.Start}
}

// interrupted returns n with its block ended, as a setval, a restore or a recovery requires.
func (s *Snapshot) interrupted(n Counted) Counted {
	if n.Owner != 0 {
		n.Spent = max(n.Spent, n.Last)
	}
	n.Base, n.Owner, n.Block, n.Interrupted = 0, 0, 0, s.Revision()
	if s.cluster < Version12 {
		n.Sure, n.Spent, n.Interrupted = 0, 0, 0
	}
	return n
}

// NumbersReserved reserves Count more numbers. If Owner already owns the block, the block is extended. Otherwise the
// old block ends and a new one begins. It needs Version11.
type NumbersReserved struct {
	ID    replication.StreamID
	Owner uint64
	Count int64
	// The reservation applies only if Doubted still equals Counted.Doubted. If Doubted is not 0, Greatest is the
	// greatest number in the entries after Counted.Sure.
	Doubted  replication.EntryID
	Greatest int64
}

// NumbersReturned shortens a block whose owner will never draw again, so that the next block leaves no gap. It needs Version12.
type NumbersReturned struct {
	ID    replication.StreamID
	Block replication.EntryID // Block and Owner must still match the counter's
	Owner uint64
	Last  int64 // the owner has handed out no greater number of the block
}

// CounterSet is the change for setval. It ends the current block, and needs Version11.
type CounterSet struct {
	ID     replication.StreamID
	Value  int64 // positive
	Called bool  // the next number is Value+1, instead of Value
}

func (f *Fold) reserveNumbers(c *NumbersReserved) Outcome {
	return f.changeCounter(c.ID, func(n *Counted) error {
		if n.Doubted != c.Doubted {
			return ErrMovedOn
		}
		if n.Owner != c.Owner {
			n.Last, n.Doubted = max(n.Last, c.Greatest), 0
			n.Base, n.Owner, n.Block = n.Last, c.Owner, f.now.version
		}
		n.Last += min(c.Count, math.MaxInt64-n.Last)
		return nil
	})
}

func (f *Fold) returnNumbers(c *NumbersReturned) Outcome {
	return f.changeCounter(c.ID, func(n *Counted) error {
		if n.Owner != c.Owner || n.Block != c.Block {
			return ErrMovedOn
		}
		n.Last = c.Last
		return nil
	})
}

func (f *Fold) setCounter(c *CounterSet) Outcome {
	return f.changeCounter(c.ID, func(n *Counted) error {
		*n = c.Applied(f.now.interrupted(*n))
		return nil
	})
}

// Applied returns n after the setval.
func (c CounterSet) Applied(n Counted) Counted {
	n.Last, n.Announced, n.Doubted = c.Value, 0, 0
	if !c.Called {
		n.Last, n.Announced = c.Value-1, c.Value
	}
	return n
}

func (f *Fold) changeCounter(id replication.StreamID, change func(*Counted) error) Outcome {
	d, _ := f.now.StreamByID(id)
	if _, counts := d.Schema.CounterIndex(); !counts {
		return Outcome{Err: &api.Error{Op: "alter", Kind: api.KindNoStream, Stream: id}}
	}
	old := d.Counted
	if err := change(&d.Counted); err != nil {
		return Outcome{Desc: d, Err: err}
	}
	// An ordinary reservation does not need a new record in the archive, because no archived entry has one of the
	// reserved numbers.
	if f.now.cluster >= Version12 && (old.Doubted != 0 || old.Interrupted != d.Counted.Interrupted) {
		f.revise(&d)
	}
	f.put(&d)
	return Outcome{Desc: d}
}

func (ch *NumbersReserved) format(c *coder) {
	uvarint(c, &ch.ID)
	fixed64(c, &ch.Owner)
	uvarint(c, &ch.Count)
	uvarint(c, &ch.Doubted)
	uvarint(c, &ch.Greatest)
}

func (ch *NumbersReturned) format(c *coder) {
	uvarint(c, &ch.ID)
	uvarint(c, &ch.Block)
	fixed64(c, &ch.Owner)
	uvarint(c, &ch.Last)
}

func (ch *CounterSet) format(c *coder) {
	uvarint(c, &ch.ID)
	uvarint(c, &ch.Value)
	c.bool(&ch.Called)
}

func (c *coder) counted(n *Counted) {
	uvarint(c, &n.Base)
	uvarint(c, &n.Last)
	fixed64(c, &n.Owner)
	uvarint(c, &n.Block)
	uvarint(c, &n.Announced)
	uvarint(c, &n.Doubted)
	if c.as >= Version12 {
		uvarint(c, &n.Sure)
		uvarint(c, &n.Spent)
		uvarint(c, &n.Interrupted)
	}
}
