package client

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"iter"
	"time"
)

// The pause between two calls of State.Fetch doubles within these limits.
const (
	minFetchPause = 50 * time.Millisecond
	maxFetchPause = 5 * time.Second
)

var errUncovered = errors.New("no snapshot covers them")

func needsSnapshot(err error) bool { return errors.Is(err, ErrTrimmed) && !isStateError(err) }

// replay applies the log up to the given entry. If an entry that it needs was trimmed, it continues from the last
// snapshot or checkpoint.
func (r *Replica) replay(ctx context.Context, until int64) error {
	var tried mark
	var waited, pause time.Duration
	for {
		gap := r.consume(ctx, until)
		if !needsSnapshot(gap) {
			return gap
		}
		reached := r.machine.position().Entry
		m, err := r.loadLast(ctx, func(m mark) bool { return m != tried && (m.Entry > reached || gap == errImported) })
		switch {
		case err == nil, needsSnapshot(err): // a newer snapshot may have replaced it
			tried, waited, pause = m, 0, 0
		case err == errUncovered:
			running := r.ctx != nil // Replicate itself reports the error at once
			if !running || !r.machine.state.loads() || waited >= replacementTime {
				return fmt.Errorf("%w, and %v", gap, err)
			}
			sleep(ctx, time.Second)
			waited += time.Second
		case errors.Is(err, errNotFetched):
			if ctx.Err() == nil {
				r.client.log().Warn("walle: retrying", "stream", string(r.stream), "error", err)
			}
			pause = min(max(2*pause, minFetchPause), maxFetchPause)
			if !sleep(ctx, pause) {
				return fmt.Errorf("%w; the last failure was: %v", context.Cause(ctx), err)
			}
		default:
			return err
		}
	}
}

func (r *Replica) consume(ctx context.Context, until int64) error {
	for e, err := range r.client.entriesAs(ctx, r.stream, r.machine.position(), until, withoutParts) {
		if err == nil {
			_, err = r.machine.consume(e.Position, e.Time, e.Data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// loadLast replaces the state with the last usable snapshot or checkpoint, provided that the function helps returns
// true for its mark.
func (r *Replica) loadLast(ctx context.Context, helps func(mark) bool) (mark, error) {
	place, err := r.client.loading.enter(ctx, r.client.MaxSnapshots)
	if err != nil {
		return mark{}, err
	}
	defer place.leave()
	m, err := r.fetcher.choose(ctx, helps)
	switch {
	case err != nil:
		return m, err
	case !helps(m):
		return m, errUncovered
	}
	if err := r.recallNames(ctx); err != nil { // after the choice, so that the lookup finds at least the names of the chosen mark
		return m, err
	}
	if m.isCheckpoint() {
		place.keep(checkpointStall)
		return m, r.fetcher.fetch(ctx, m)
	}
	at := m.statePosition(r.machine.fingerprint)
	next, stop := iter.Pull2(r.client.entriesAs(ctx, r.stream, at, present, m.onlyParts()))
	defer stop()
	return m, r.machine.restore(at, &snapshotReader{stream: r.stream, place: place, next: next, mark: m, hash: sha256.New()})
}

// snapshotReader picks the parts of a snapshot from the entries that follow its position.
type snapshotReader struct {
	stream stream
	place  *snapshotPlace
	next   func() (Entry, error, bool)
	mark   mark
	hash   hash.Hash
	parts  int64
	rest   []byte // the unread bytes of the last part
	err    error
}

func (r *snapshotReader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 && r.err == nil {
		r.rest, r.err = r.nextPart()
	}
	if r.err != nil {
		return 0, r.err
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *snapshotReader) nextPart() ([]byte, error) {
	r.place.keep(transferStall)
	defer r.place.keep(snapshotStall)
	for header := r.mark.partHeader(); r.parts < r.mark.Parts; {
		e, err, ok := r.next()
		if err != nil {
			return nil, err
		}
		if !ok {
			break
		}
		if data, ok := bytes.CutPrefix(e.Data, header); ok {
			r.parts++
			r.hash.Write(data)
			return data, nil
		}
	}
	if !bytes.Equal(r.hash.Sum(nil), r.mark.Hash[:]) {
		return nil, fmt.Errorf("%w: the snapshot of entry %d of stream %q does not match its hash",
			ErrCorrupt, r.mark.Entry, string(r.stream))
	}
	return nil, io.EOF
}
