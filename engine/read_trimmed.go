package engine

import (
	"cmp"
	"context"
	"errors"

	"github.com/walle-log/walle/replication"
)

// TrimWatcher is told before a read without a lower bound leaves out entries that were trimmed after it was opened.
type TrimWatcher interface {
	// Trimmed gets the lowest entry kept, and whether the read has returned entries from before the trim. Its error
	// ends the read.
	Trimmed(first replication.EntryID, begun bool) error
}

// SkipTrimmed decides whether a read goes on after it has failed, and with which entries. rest are those that it has yet
// to pass, and begun is true if it has returned any.
//
// Only a read without a lower bound goes on after a trim, and only if that leaves no hole. One that has not begun
// also gets the entries that were appended meanwhile: they may sum up those that are gone.
func (r *ReadRequest) SkipTrimmed(ctx context.Context, e *Engine, failed error, rest Bounds, begun bool) (Bounds, error) {
	trim, ok := errors.AsType[*Error](failed)
	if !ok || trim.Kind != KindTrimmed || r.From != 0 || begun && !r.Descending || trim.First <= rest.First {
		return rest, failed
	}
	rest.First = trim.First
	if !begun && (!r.Follow || rest.First > rest.Commit) {
		now, err := e.Readable(ctx, *r)
		if err == nil && now.First < trim.First && !r.Local { // only another node has heard of the trim
			now, err = e.Latest(ctx, r.Stream, r.Config)
		}
		if err != nil {
			return rest, err
		}
		rest = Bounds{First: max(now.First, trim.First), Commit: min(now.Commit, cmp.Or(r.To, now.Commit))}
	}
	if r.Trims == nil {
		return rest, nil
	}
	return rest, r.Trims.Trimmed(rest.First, begun)
}
