package engine

import (
	"cmp"
	"context"
	"errors"

	"github.com/walle-log/walle/replication"
)

// TrimWatcher is told where a read finds its stream to begin. first is the lowest entry kept.
type TrimWatcher interface {
	// Opened is called when the read has found its bounds.
	Opened(first replication.EntryID)
	// Trimmed is called before a read without a lower bound leaves out entries that were trimmed since. If torn is true,
	// the stream has never had just the entries that the read returns. An error ends the read.
	Trimmed(first replication.EntryID, torn bool) error
}

// Open returns the bounds for a new read, and tells its TrimWatcher.
func (r *ReadRequest) Open(ctx context.Context, e *Engine) (Bounds, error) {
	bounds, err := e.Readable(ctx, *r)
	if err == nil && r.Trims != nil {
		r.Trims.Opened(bounds.First)
	}
	return bounds, err
}

// Remainder is how far a read has come.
type Remainder struct {
	Low, High replication.EntryID // the entries that it has yet to pass
	Commit    replication.EntryID // that it has found
	Begun     bool                // it has returned an entry
}

// SkipTrimmed decides whether a read goes on after it has failed, and with which entries.
//
// Only a read without a lower bound goes on after a trim, and only if that leaves no hole. One that has not begun also
// gets the entries that were appended meanwhile, since they may sum up those that are gone. A descending one that has
// begun cannot go back for them.
func (r *ReadRequest) SkipTrimmed(ctx context.Context, e *Engine, failed error, rest Remainder) (Remainder, error) {
	trim, ok := errors.AsType[*Error](failed)
	if !ok || trim.Kind != KindTrimmed || r.From != 0 || rest.Begun && !r.Descending || trim.First <= rest.Low {
		return rest, failed
	}
	rest.Low = trim.First
	if rest.Begun && r.Trims == nil || r.Follow && rest.Low <= rest.High {
		return rest, nil
	}
	now, err := e.Readable(ctx, *r)
	if err == nil && now.First < trim.First && !r.Local { // only another node has heard of the trim
		now, err = e.Latest(ctx, r.Stream, r.Config)
	}
	if err != nil {
		return rest, err
	}
	end := min(now.Commit, cmp.Or(r.To, now.Commit))
	torn := rest.Begun && (end > rest.Commit || rest.High+1 < trim.First)
	if !rest.Begun {
		rest = Remainder{Low: max(now.First, trim.First), High: end, Commit: max(rest.Commit, now.Commit)}
	}
	if r.Trims == nil {
		return rest, nil
	}
	return rest, r.Trims.Trimmed(rest.Low, torn)
}
