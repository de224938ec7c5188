package state

import (
	"math"

	"github.com/walle-log/walle/replication"
)

// Garbage says which objects of a stream may be deleted from the archive. An object is deleted only if a Garbage
// covers it (A3).
//
// Retention trims every few minutes, which is too often to remember each trim. A Garbage holds only two. Objects are
// therefore deleted between one and two periods of Archive.Grace after their trim.
type Garbage struct {
	Stream       replication.StreamID
	Next, Latest Cut // the trim whose objects are deleted next, and the most recent trim
}

// Cut is a committed trim or drop.
type Cut struct {
	Below replication.EntryID
	At    int64 // in µs since 1970
}

// everything is the value of Cut.Below for a drop.
const everything = math.MaxUint64

// IsDrop reports whether the stream was dropped.
func (c Cut) IsDrop() bool { return c.Below == everything }

// Garbage lists the streams with objects that wait to be deleted.
func (s *Snapshot) Garbage() []Garbage { return s.garbage.Values() }

// GarbageOf finds the garbage of a stream.
func (s *Snapshot) GarbageOf(id replication.StreamID) (Garbage, bool) { return s.garbage.Get(id) }

func (f *Fold) noteGarbage(e *replication.Entry, id replication.StreamID, below replication.EntryID) {
	if len(f.now.archive.Locations) == 0 {
		return
	}
	g, waiting := f.now.garbage.Get(id)
	g.Stream, g.Latest = id, Cut{below, e.AppendedAt}
	if !waiting {
		g.Next = g.Latest
	}
	f.now.garbage.Set(id, g)
}

func (f *Fold) limitGarbage(id replication.StreamID, below replication.EntryID) {
	if g, ok := f.now.garbage.Get(id); ok {
		g.Next.Below, g.Latest.Below = min(g.Next.Below, below), min(g.Latest.Below, below)
		f.now.garbage.Set(id, g)
	}
}

// GarbageDeleted says that the objects for a stream's Garbage.Next have been deleted.
type GarbageDeleted struct {
	Stream replication.StreamID
	Cut    Cut
}

func (f *Fold) deleteGarbage(c *GarbageDeleted) Outcome {
	switch g, ok := f.now.garbage.Get(c.Stream); {
	case !ok || g.Next != c.Cut:
		return Outcome{Err: ErrMovedOn}
	case g.Next == g.Latest:
		f.now.garbage.Delete(c.Stream)
	default:
		g.Next = g.Latest
		f.now.garbage.Set(c.Stream, g)
	}
	return Outcome{}
}

func (ch *GarbageDeleted) format(c *coder) {
	uvarint(c, &ch.Stream)
	c.cut(&ch.Cut)
}

func (c *coder) garbage(g *Garbage) {
	uvarint(c, &g.Stream)
	c.cut(&g.Next)
	c.cut(&g.Latest)
}

func (c *coder) cut(cut *Cut) {
	uvarint(c, &cut.Below)
	uvarint(c, &cut.At)
}
