package archive

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// storeError is the cause of a read that has failed in the archive.
type storeError struct{ error }

func (e storeError) Unwrap() error { return e.error }

// Failure returns err if it says that the archive is unreachable or damaged, and otherwise nil.
func Failure(err error) *engine.Error {
	if failed, ok := errors.AsType[*engine.Error](err); ok && errors.As(err, new(storeError)) {
		return failed
	}
	return nil
}

// inStore separates the public part of an error's Detail from the rest, which may name buckets, endpoints and
// paths. The separator is part of the text because a Detail may cross several nodes before it reaches a session.
const inStore = " In the store: "

// detail returns the Detail of an error: a sentence that every role may see, followed by a cause that only the
// roles that monitor the cluster may see.
func detail(sentence string, cause any) string { return fmt.Sprint(sentence, inStore, cause, ".") }

// PublicDetail returns the part of an error's Detail that every role may see.
func PublicDetail(text string) string {
	public, _, _ := strings.Cut(text, inStore)
	return public
}

// PublicDamage returns what every role may see of the Damage that an Audit has found.
func PublicDamage(err error) error {
	if damage, ok := errors.AsType[*DamageError](err); ok {
		return errors.New(damage.public())
	}
	return errors.New("the stream's record is unusable, or the archive contradicts the replicas")
}

// unreadableError is the finding that the store has not returned an entry. Other requests may still succeed: for
// example, a lifecycle rule moves only old objects to a storage class that cannot be read.
type unreadableError struct {
	error
	entry replication.EntryID
}

// NoteUnreadable records a finding that the store has failed to return an entry. The finding stays open until
// RetryUnreadable has read the entry.
func (s *Service) NoteUnreadable(stream replication.StreamID, entry replication.EntryID, err error) {
	s.Findings.Set(stream, Unreachable, unreadableError{err, entry})
}

// RetryUnreadable clears the findings about unreadable entries that can now be read, or that are no longer needed.
func (s *Service) RetryUnreadable(ctx context.Context) {
	for _, f := range s.Findings.List() {
		unreadable, ok := errors.AsType[unreadableError](f.Err)
		if !ok {
			continue
		}
		_, err := reading(ctx, s, f.Stream, unreadable.entry, func(r reader) (any, error) {
			return fromAny(ctx, r, unreadable.entry, func(in source) (any, error) {
				// Read the frame directly, bypassing the cache.
				return r.stream.Folder.frame(ctx, in.name, in.index, in.index.Find(unreadable.entry))
			})
		})
		if engine.KindOf(err) != engine.KindIO && ctx.Err() == nil {
			s.Findings.Set(f.Stream, Unreachable, nil)
		}
	}
}
