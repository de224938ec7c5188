package reading

import (
	"errors"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// A pin fixes the range of a stream's entries that reads see. KeptPin is a pin that lasts for a whole transaction, with
// a record of what the transaction has read through it. Statements use copies of the pin, because a CLAIM may advance
// it.
type KeptPin struct {
	*engine.Pin
	pinKey
	Name string
	Open bool // some read had no upper bound within the pin, so later entries would change its result
	// If Open is set, where that read ended. It is below Commit after a CLAIM has advanced the pin.
	Seen   replication.EntryID
	paused int // how many tails have paused at the end of the stream: see pinnedTail
}

// pinKey identifies a pin within a transaction. Local reads get separate pins, since they also see uncommitted
// entries.
type pinKey struct {
	stream replication.StreamID
	Local  bool
	Tail   bool // the pin limits no read; it only records how far a SERIALIZABLE transaction's tails have read
}

// noteRead records a read of a range of entries. The parameter commit is the last entry that the read can see. After a
// CLAIM has advanced the pin, a read may fetch the new entries. But noteRead refuses a read that spans the old end.
// Such a read may repeat an earlier one. It would have to leave the new entries out to be repeatable, and to include
// them to be complete.
func (p *KeptPin) noteRead(entries relation.Span, commit replication.EntryID) error {
	if seen := int64(p.Seen); p.Open && entries.From <= seen && min(entries.To, int64(commit)) > seen {
		return p.ErrGrown(commit)
	}
	if entries.To > int64(commit) && (!p.Open || commit < p.Seen) {
		p.Open, p.Seen = true, commit
	}
	return nil
}

// Fits returns an error if the transaction's view of the stream has become inconsistent. Either the pinned entries
// may have been lost, or the ids of the transaction's buffered rows do not directly follow them.
func (p *KeptPin) Fits(own Appends) error {
	if err := p.Check(); err != nil {
		return err
	}
	if own.To(p.Stream).First > p.Commit+1 {
		return p.ErrGrown(own.First - 1)
	}
	return nil
}

// Explain converts an error about trimmed entries that the pin covers into a serialization failure, so that the
// client repeats the transaction. p may be nil.
func (p *KeptPin) Explain(err error) error {
	if trim, ok := errors.AsType[*engine.Error](err); ok && p != nil && trim.Kind == engine.KindTrimmed && trim.First > p.First {
		return ErrChanged(p.Name, "was trimmed")
	}
	return err
}

// ErrGrown returns the error for a transaction that relies on the stream ending where p ends, although the stream has
// grown. The parameter tail is the stream's new end.
func (p *KeptPin) ErrGrown(tail replication.EntryID) error {
	return &engine.Error{Op: "append", Stream: p.stream, Name: p.Name, Kind: engine.KindChanged, Tail: tail}
}
