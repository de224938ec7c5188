package state

import (
	"math"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// Counter says that a column of a table is serial, or an identity.
type Counter struct {
	Column   int      // its position, from 1. Its fields are integers, big endian
	Identity Identity `json:",omitempty"`
	Start    int64    // the first number
	Name     string   `json:",omitempty"` // of its sequence, unless that has the default name: see labels.go
}

// continues reports whether c is the counter old, under any name. Both may be nil.
func (c *Counter) continues(old *Counter) bool {
	if c == nil || old == nil {
		return c == old
	}
	return c.Column == old.Column && c.Identity == old.Identity && c.Start == old.Start
}

// Identity is how a counter was declared, in the words of SQL.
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

// CheckOptions returns an error if a stream with these columns cannot have some options.
func (s *Schema) CheckOptions(o Options) error {
	if _, counts := s.CounterIndex(); counts && o.Independent == On {
		return Invalid("A table with a serial or identity column cannot be independent: its numbers come from the catalog.",
			"Use a uuid column with DEFAULT gen_random_uuid(), or the column entry_id.")
	}
	return nil
}

// Counted is how far a table's counter has got. The numbers in (Base, Last] are a block, which only its Owner may hand
// out. sequencer/counter.go has the rules.
type Counted struct {
	Base, Last int64
	Owner      uint64              // a random number that one node has in memory; 0 if there is no block
	Block      replication.EntryID // the version at which the block began
	// Announced is the number that START or setval(…, false) has named as the next one, or 0.
	Announced int64
	// Doubted is the version of a restore or a recovery since which rows may have numbers above Last, or 0.
	Doubted replication.EntryID

	// These are 0 before Version12.
	Sure        replication.EntryID // a doubt does not concern the entries up to here: see counter_saved.go
	Spent       int64               // the greatest Last of a block that a setval or a recovery has ended
	Interrupted uint64              // the Snapshot.Revision of the last setval, restore or recovery
}

// DrawnOnce reports whether the counter of a table cannot have handed out a number twice. After a setval it may have.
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

// interrupted returns a counter without its block, for a setval, a restore or a recovery.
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

// NumbersReserved extends the block of an owner, or ends that of another and begins a new one. It needs Version11.
type NumbersReserved struct {
	ID    replication.StreamID
	Owner uint64
	Count int64
	// Doubted must still be that of the counter. Unless it is 0, Greatest is the greatest number after Counted.Sure.
	Doubted  replication.EntryID
	Greatest int64
}

// NumbersReturned shortens a block whose owner will never draw again, so that the next block leaves no gap. It needs Version12.
type NumbersReturned struct {
	ID    replication.StreamID
	Block replication.EntryID // must still be that of the counter, like Owner
	Owner uint64
	Last  int64 // the owner has handed out no greater number of the block
}

// CounterSet is setval. It ends the block, and needs Version11.
type CounterSet struct {
	ID     replication.StreamID
	Value  int64 // positive
	Called bool  // the next number is the one after Value, and not Value itself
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

// Applied returns a counter with the new value.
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
	// The archive's record can do without a reservation, since its entries have none of those numbers.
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
