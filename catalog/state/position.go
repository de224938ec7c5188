package state

import (
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// NextNeeded returns the next entry that a consumer needs. The parameter first is the first entry of its stream. The
// result is below first only for a lost reader, which is one whose next entry has been trimmed. Such a reader holds
// back no trims. In two cases, a lost consumer still needs the entries from first on:
//
//   - It has workers, because one trimmed job does not make the others worthless.
//   - There has been a recovery, which can move a position back to entries that were acknowledged and trimmed. The
//     consumer has then missed nothing, but that cannot be distinguished from a real loss by TRIM.
func (s *Snapshot) NextNeeded(p Progress, first replication.EntryID) replication.EntryID {
	if p.Log.Consumer != nil && p.Log.Consumer.Unconfirmed {
		return first
	}
	next := p.Entry + 1
	recovered := p.Log.Config.Recovered != 0 || p.Stream.Config.Recovered != 0 || s.system.Recovered != 0
	if !p.IsLost(first) || p.Log.HasWorkers() || recovered {
		return max(next, first)
	}
	return next
}

// Position says how far a consumer has read its stream. A recovery of the stream may lose entries and reuse their
// ids, so an id alone does not say what was read.
type Position struct {
	Entry     replication.EntryID      // the last acknowledged entry; 0 if there is none
	Recovered replication.ConfigNumber // Config.Recovered of the stream when Entry was read
}

// Rewind records how far a recovery of a stream moves the positions of its consumers back.
type Rewind struct {
	From replication.ConfigNumber // Config.Recovered before the recovery
	// Kept is the last entry that the survivors knew to be committed. Survivors may hold later entries from a fenced
	// writer. A consumer may have read different entries under those ids.
	Kept replication.EntryID
}

// rewound translates p into a position in the stream's current history, by applying the recoveries since p was read.
func (d Desc) rewound(p Position) Position {
	if p.Recovered == d.Config.Recovered {
		return p
	}
	now := Position{Recovered: d.Config.Recovered}
	since := slices.IndexFunc(d.Rewinds, func(r Rewind) bool { return r.From == p.Recovered })
	if since < 0 { // a recovered catalog has lost that recovery, so nothing is known of the entries that were read
		return now
	}
	now.Entry = p.Entry
	for _, r := range d.Rewinds[since:] {
		now.Entry = min(now.Entry, r.Kept)
	}
	return now
}

// Surviving returns the last entry up to p that has survived all recoveries of the stream since p was read.
func (d Desc) Surviving(p Position) replication.EntryID { return d.rewound(p).Entry }

// Ack is an entry of a consumer's log. Only the last one counts.
//
//	| format | start id | entry | recovered |      the numbers are uvarints
type Ack struct {
	StartID uint64 // as in Consumer
	Position
	// Skipped says that a slot was advanced to this position without its subscriber confirming the entries. It needs
	// Version7.
	Skipped bool
	Backlog // zero unless the entry is a Dispatch
}

const (
	ackFormat      = 1
	skippedFormat  = 2
	dispatchFormat = 3
	extendedFormat = 4
)

func (a *Ack) format(c *coder) {
	form := byte(ackFormat)
	if a.Skipped {
		form = skippedFormat
	}
	fixed8(c, &form)
	c.require(form == ackFormat || form == skippedFormat)
	store(c, &a.Skipped, form == skippedFormat)
	uvarint(c, &a.StartID)
	c.position(&a.Position)
}

// Encode returns the data of the entry.
func (a Ack) Encode() []byte { return encode(VersionNewest, a.format) }

// DecodeAck is the inverse of Ack.Encode. It also reads the Ack of a Dispatch.
func DecodeAck(data []byte) (a Ack, err error) {
	if len(data) > 0 && (data[0] == dispatchFormat || data[0] == extendedFormat) {
		r, err := DecodeDispatch(data)
		return r.Ack, err
	}
	err = decode(VersionNewest, data, a.format)
	return a, err
}

// Progress is a consumer's current position, together with the descriptions of the consumer and its stream.
type Progress struct {
	Log    Desc // the consumer
	Stream Desc // zero if the consumer is not bound yet, or has outlived its stream
	// Ack is the last acknowledgement, or else the Start, as a position in Stream.
	Ack
	AckedAt time.Time // the time of the log's last entry; zero if there is none since the Start
	Rewound bool      // the stream was recovered after that entry, so its Backlog may count lost entries
}

// IsLost reports whether a consumer cannot continue because entries that it needs have been trimmed. The argument is
// the stream's first entry. Workers do not need the entries that they have already tried.
func (p Progress) IsLost(first replication.EntryID) bool { return max(p.Entry+1, p.Needed) < first }

// LastAck returns when an entry was last acknowledged; zero if none was since the Start. The log of workers also records
// deliveries and failures, which do not count.
func (p Progress) LastAck() time.Time {
	switch {
	case !p.Log.HasWorkers():
		return p.AckedAt
	case p.FinishedAt == 0:
		return time.Time{}
	}
	return time.UnixMicro(int64(p.FinishedAt))
}

// StartOf returns the last entry before a consumer's Start, adjusted for any recoveries of the stream since.
func (s *Snapshot) StartOf(c *Consumer) replication.EntryID {
	stream, _ := s.StreamByID(c.Stream)
	return stream.rewound(c.Start).Entry
}

// Progress returns the progress of a consumer whose log ends with the given acknowledgement, appended at the given
// time. ok is false if the consumer was dropped.
func (s *Snapshot) Progress(log replication.StreamID, ack Ack, at time.Time) (p Progress, ok bool) {
	if p.Log, ok = s.StreamByID(log); !ok {
		return p, false
	}
	c := p.Log.Consumer
	p.Ack = Ack{StartID: c.StartID, Position: c.Start}
	if ack.StartID >= c.StartID { // a higher StartID comes from a start that a recovered catalog has lost
		p.Ack, p.AckedAt = ack, at
	}
	if stream, exists := s.StreamByID(c.Stream); exists {
		if p.Oldest != 0 {
			p.Oldest = stream.Surviving(Position{Entry: p.Oldest - 1, Recovered: p.Recovered}) + 1
		}
		if p.Needed != 0 {
			p.Needed = stream.Surviving(Position{Entry: p.Needed - 1, Recovered: p.Recovered}) + 1
		}
		p.Rewound = p.Recovered != stream.Config.Recovered
		p.Stream, p.Position = stream, stream.rewound(p.Position)
	}
	return p, true
}
