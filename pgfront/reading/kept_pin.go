package reading

import (
	"errors"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// KeptPin is a pin that lasts for a transaction, with what the transaction has read through it. Statements read
// through copies, because a CLAIM may move it.
type KeptPin struct {
	*engine.Pin
	pinKey
	Name   string
	Open   bool                // a read would have found later entries too
	Seen   replication.EntryID // if Open, where that read has ended. It is below Commit after a CLAIM
	paused int                 // how many tails have paused at the end of the stream: see pinnedTail
}

// pinKey keeps local reads apart, since they also see entries that are not committed.
type pinKey struct {
	stream replication.StreamID
	Local  bool
	Tail   bool // the pin fixes no read: it only notes how far the tails of a SERIALIZABLE transaction have come
}

// noteRead notes a read of entries that ends at commit. After a CLAIM has moved the pin, a read may catch up. One that
// includes the old end may be the repetition of an earlier read, and cannot be both repeatable and complete.
func (p *KeptPin) noteRead(entries relation.Span, commit replication.EntryID) error {
	if seen := int64(p.Seen); p.Open && entries.From <= seen && min(entries.To, int64(commit)) > seen {
		return p.ErrGrown(commit)
	}
	if entries.To > int64(commit) && (!p.Open || commit < p.Seen) {
		p.Open, p.Seen = true, commit
	}
	return nil
}

// Fits returns an error if the transaction's view of the stream no longer fits together: the pinned entries may be
// lost, or the rows that it has buffered do not follow them.
func (p *KeptPin) Fits(own Appends) error {
	if err := p.Check(); err != nil {
		return err
	}
	if own.To(p.Stream).First > p.Commit+1 {
		return p.ErrGrown(own.First - 1)
	}
	return nil
}

// Explain turns the error for pinned entries that are erased into one that has the transaction repeated. p may be nil.
func (p *KeptPin) Explain(err error) error {
	if trim, ok := errors.AsType[*engine.Error](err); ok && p != nil && trim.Kind == engine.KindTrimmed && trim.First > p.First {
		return ErrChanged(p.Name, "was trimmed")
	}
	return err
}

// ErrGrown is the error for a transaction that relies on the end of p, whose stream now ends at tail.
func (p *KeptPin) ErrGrown(tail replication.EntryID) error {
	return &engine.Error{Op: "append", Stream: p.stream, Name: p.Name, Kind: engine.KindChanged, Tail: tail}
}
