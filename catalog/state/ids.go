package state

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// Each change of the catalog uses up an id, whether or not it creates a stream. Counters make changes all the time, so
// ids grow with a cluster's age. They have 64 bits. But an OID has 32, and SQL uses some of those to derive the OIDs of a
// table's sequence, indexes, checks and defaults. So OIDs wrap around, and a new stream skips the ids whose OIDs would
// clash with those of an existing one.

const (
	// FirstOID is the first OID that PostgreSQL assigns to user objects. The relations of schema walle have lower
	// OIDs.
	FirstOID = 16384
	// OIDPeriod is the first id whose OID wraps around. It leaves the upper three bits of an OID free.
	OIDPeriod = 1<<29 - FirstOID
	// oidSlots is how many streams can have distinct derived OIDs. The OID of a column's default keeps only 21 bits
	// of its table's OID. Those bits are called the table's slot.
	oidSlots = 1 << 21
)

// OID returns the OID of a stream.
func OID(id replication.StreamID) uint32 { return FirstOID + uint32(id%OIDPeriod) }

func oidSlot(id replication.StreamID) uint32 { return OID(id) % oidSlots }

// StreamByOID finds a stream, or the log of a consumer, by its OID.
func (s *Snapshot) StreamByOID(oid uint32) (Desc, bool) {
	ids, _ := s.bySlot.Get(oid % oidSlots)
	for _, id := range ids {
		if d, _ := s.byID.Get(id); OID(id) == oid && !d.IsNameless() {
			return *d, true
		}
	}
	return Desc{}, false
}

// lastID returns the stream id that corresponds to the last change. No stream has a higher id.
func (s *Snapshot) lastID() replication.StreamID {
	return replication.StreamID(s.Revision()) + firstStream
}

// newID returns the id for a stream that the current change creates.
func (f *Fold) newID() replication.StreamID {
	s := &f.now
	if s.draft != nil {
		return s.newProvisional()
	}
	hasFreeSlot := s.bySlot.Len()+len(s.restoring) < oidSlots
	for s.cluster >= Version12 && hasFreeSlot && s.isSlotTaken(oidSlot(s.lastID())) {
		s.skipped++
	}
	return s.lastID()
}

// nextID is like newID, for a change that creates several streams.
func (f *Fold) nextID() replication.StreamID {
	for f.now.Has(f.now.lastID()) {
		f.now.skipped++
	}
	return f.newID()
}

func (s *Snapshot) isSlotTaken(slot uint32) bool {
	return has(s.bySlot, slot) || slices.ContainsFunc(s.restoring, func(r restoring) bool { return oidSlot(r.id) == slot })
}

// IDsSkipped keeps the ids up to UpTo from being given to new streams. While a recovery searches for lost streams, it
// also allows the search to find streams with these ids. It needs Version12.
//
// The skipped ids are counted in Snapshot.skipped, and not in Snapshot.unseen. A recovery derives terms from unseen,
// and a term has no room for a number of this size.
type IDsSkipped struct{ UpTo replication.StreamID }

func (ch *IDsSkipped) format(c *coder) { uvarint(c, &ch.UpTo) }

func (f *Fold) skipIDs(c *IDsSkipped) Outcome {
	s := &f.now
	s.skipped += c.UpTo - min(c.UpTo, s.lastID())
	// Raise lastLost only during the search. Afterwards, a stream may be missing because it was created and dropped.
	if _, searching := s.Searching(); searching {
		s.lastLost = max(s.lastLost, c.UpTo)
	}
	return Outcome{}
}

// IsBeyondGap reports whether a stream that a recovery has found has an id above all ids that the recovery has
// skipped. No stream is created while the nodes search, so such an id comes from changes that the catalog has missed.
func (s *Snapshot) IsBeyondGap(id replication.StreamID) bool {
	const implausible = 1 << 52 // a higher id may be the name of a stray folder in the archive
	if id <= s.lastLost || id >= implausible || s.Has(id) {
		return false
	}
	_, searching := s.Searching()
	return searching
}

// MayHaveLostStart reports whether a consumer was last started before a recovery of the catalog.
func (s *Snapshot) MayHaveLostStart(c *Consumer) bool { return c.StartID <= uint64(s.lastLost) }
