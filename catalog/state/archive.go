package state

import (
	"cmp"
	"iter"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// Archived says which entries of a stream are in the archive. The rules A1 to A9, which comments here cite, are in
// package archive. An Archived is never changed in place.
type Archived struct {
	Extent
	Location LocationID // where the objects are: see Snapshot.LocationOf
	// Revision rises whenever the stream's record, its description in the archive, has to be written again. Recorded
	// is the revision of the last record that was written, and RecordedAt is that record's location. Bytes is the
	// size of the stream's objects at that time.
	Revision, Recorded uint64
	RecordedAt         LocationID
	Bytes              int64
	// While the archive moves to another location, the objects up to entry Copied also exist at location CopiedTo.
	Copied   replication.EntryID
	CopiedTo LocationID
	// Floor is the value that Last had at the stream's last recovery. The stream has continued after that entry (A6).
	// Join says how the survivors' logs were joined to the archive.
	Floor api.Mark
	Join  api.Join
	Lost  LostRanges
}

// Extent is the range First..Last of archived entries. It is empty if First is above Last.
type Extent struct {
	First replication.EntryID // the entries below it are trimmed
	Last  api.Mark
	Head  uint64 // the checksum of the object that ends with Last
}

// Empty reports whether no archived entry is kept.
func (x Extent) Empty() bool { return x.First > x.Last.ID }

// Extent returns the archived entries of d.
func (d Desc) Extent() Extent {
	if d.Archived == nil {
		return Extent{First: 1}
	}
	return d.Archived.Extent
}

// Archives reports whether new entries of d are archived.
func (d Desc) Archives() bool { return d.Local != Retention{} }

// Archived yields the streams that are archived, or have ever been, in the order of their ids.
func (s *Snapshot) Archived() iter.Seq[Desc] {
	return func(yield func(Desc) bool) {
		s.archived.Scan(func(_ replication.StreamID, d *Desc) bool { return yield(*d) })
	}
}

// StreamArchived changes a stream's Archived. It has no effect if it does not fit the stream's current state. Nor
// does it have an effect if the stream has had a recovery later than Recovered, since the ids may then belong to
// other entries.
type StreamArchived struct {
	ID        replication.StreamID
	Recovered replication.ConfigNumber
	Step      ArchiveStep
	Location  LocationID
	Extent
	Prev     uint64
	Revision uint64
	Bytes    int64
}

// ArchiveStep says what has happened, and thus which fields of a StreamArchived are used. The numbers are part of the
// format.
type ArchiveStep uint8

const (
	ArchiveExtended  ArchiveStep = iota + 1 // verified objects at Location hold Extent, and follow the object Prev
	ArchiveTrimmed                          // the entries below First are trimmed
	ArchiveRecorded                         // the record for Revision is at Location, and the objects take Bytes
	ArchiveCopied                           // verified objects at Location have the entries First..Last.ID as well
	ArchiveAbandoned                        // the entries First..Last are lost for good; it needs Version8
)

func (f *Fold) archiveStream(e *replication.Entry, c *StreamArchived) Outcome {
	old, ok := f.now.archived.Get(c.ID)
	if !ok {
		return Outcome{Err: &api.Error{Op: "archive", Kind: api.KindNoStream, Stream: c.ID}}
	}
	if old.IsRecovering() || old.Config.Recovered != c.Recovered || !f.now.admits(*old, c) {
		return Outcome{Desc: *old, Err: ErrMovedOn}
	}
	d, a := *old, *old.Archived
	switch c.Step {
	case ArchiveExtended:
		if a.Empty() { // no remaining entry is archived, so the entries before c.First were trimmed or abandoned
			lost, _ := a.Lost.At(c.First - 1)
			a.First = max(a.First, cmp.Or(lost.First, c.First))
		}
		a.Last, a.Head, a.Location, a.Revision = c.Last, c.Head, c.Location, f.revisionAfter(a.Revision)
		// Allow the record for the new revision to be written, which saves a separate AdvanceTimeline entry.
		f.now.archive.Timelines.advance(a.Revision)
	case ArchiveAbandoned:
		a.Lost, a.Revision = a.Lost.With(c.First, c.Last), f.revisionAfter(a.Revision)
	case ArchiveTrimmed:
		a.First, a.Revision = max(a.First, c.First), f.revisionAfter(a.Revision)
		f.noteGarbage(e, d.ID, a.First)
	case ArchiveRecorded:
		a.Recorded, a.RecordedAt, a.Bytes = c.Revision, c.Location, c.Bytes
	case ArchiveCopied:
		a.Copied, a.CopiedTo = c.Last.ID, c.Location
		if a.Copied >= a.Last.ID {
			a.Location, a.Revision = c.Location, f.revisionAfter(a.Revision)
		}
	}
	a.Lost = a.Lost.From(a.First)
	d.Archived = &a
	f.put(&d)
	return Outcome{Desc: d}
}

// admits reports whether c fits the current state of a stream.
func (s *Snapshot) admits(d Desc, c *StreamArchived) bool {
	a := d.Archived
	switch c.Step {
	case ArchiveExtended:
		at, ok := s.LocationOf(d)
		return ok && at.ID == c.Location && c.Prev == a.Head && c.First > a.Last.ID
	case ArchiveRecorded:
		return c.Revision >= a.Recorded
	case ArchiveCopied:
		return c.Location == s.archive.Current && c.First <= a.NextToCopy(c.Location)
	}
	return c.Step == ArchiveTrimmed || c.Step == ArchiveAbandoned
}

// NextToCopy returns the first entry that is not known to be at the location to which the archive moves.
func (a *Archived) NextToCopy(to LocationID) replication.EntryID {
	if a.CopiedTo != to {
		return a.First
	}
	return max(a.First, a.Copied+1)
}

// Revision returns a number that rises with each change, also across a recovery of the catalog.
func (s *Snapshot) Revision() uint64 { return uint64(s.unseen+s.skipped) + uint64(s.version) }

// revisionAfter returns the next revision of a stream's record. The result is always above the given revision, which
// may come from a history of the catalog that a recovery has abandoned.
func (f *Fold) revisionAfter(last uint64) uint64 {
	return max(f.now.Revision(), last+1, f.now.archive.Timelines.Reach+1)
}

// revise raises the Revision of a stream that is archived or has ever been, so that its record is written again.
func (f *Fold) revise(d *Desc) {
	if d.Archived != nil || d.Archives() {
		d.Archived = new(*cmp.Or(d.Archived, &Archived{Extent: d.Extent()}))
		d.Archived.Revision = f.revisionAfter(d.Archived.Revision)
	}
}

func (ch *StreamArchived) format(c *coder) {
	uvarint(c, &ch.ID)
	uvarint(c, &ch.Recovered)
	fixed8(c, &ch.Step)
	uvarint(c, &ch.Location)
	c.extent(&ch.Extent)
	fixed64(c, &ch.Prev)
	uvarint(c, &ch.Revision)
	uvarint(c, &ch.Bytes)
}

func (c *coder) archived(a *Archived) {
	c.extent(&a.Extent)
	uvarint(c, &a.Location)
	uvarint(c, &a.Revision)
	uvarint(c, &a.Recorded)
	uvarint(c, &a.RecordedAt)
	uvarint(c, &a.Bytes)
	uvarint(c, &a.Copied)
	uvarint(c, &a.CopiedTo)
	c.mark(&a.Floor)
	c.join(&a.Join)
	c.lostRanges(&a.Lost)
}

func (c *coder) extent(x *Extent) {
	uvarint(c, &x.First)
	c.mark(&x.Last)
	fixed64(c, &x.Head)
}

func (c *coder) mark(m *api.Mark) {
	uvarint(c, &m.ID)
	fixed64(c, &m.Chain)
	uvarint(c, &m.Term)
	uvarint(c, &m.AppendedAt)
}
