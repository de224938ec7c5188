package supervisor

import (
	"bytes"
	"context"
	"errors"
	"io"
	"time"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/wal"
)

const pollStream = 200 * time.Millisecond

// step inspects the data directory, and takes the next step that the directory needs.
func (s *supervisor) step(ctx context.Context) error {
	if err := s.awaitCluster(ctx, s.ledger.Ping); err != nil {
		return err
	}
	state, err := s.ledger.State(ctx)
	if err != nil {
		return err
	}
	if s.in.Empty() {
		s.in.Programs = s.in.Programs.For(ctx, state.Major)
	}
	dir, err := s.member.inspect(ctx)
	if err != nil {
		return err
	}
	if dir.Matches, err = s.matches(ctx, state, dir); err != nil {
		return err
	}
	if !dir.Matches || dir.End > decide.Common(state, dir) { // otherwise the stream has all of its WAL
		if dir.Past, err = s.in.Past(ctx, s.member.get()); err != nil {
			return err
		}
	}
	step, err := decide.Join(state, dir, s.in.Programs.Major)
	if err != nil {
		return s.in.Refuse(err)
	}
	s.Log.Info("compared the directory with the stream", "next", step,
		"timeline", dir.History.Last().Timeline, "end", dir.End, "stream_timeline", state.Timeline(), "stream_end", state.End)
	if step == decide.Follow {
		return s.follow(ctx, state, dir)
	}
	s.kept.release()
	switch {
	case step == decide.Found && s.Priority > 0:
		return s.withClaim(ctx, state, func(w *ledger.Writer) error { return s.found(ctx, w) })
	case step == decide.Found && !dir.Empty:
		return s.in.Refuse(errors.New("its adoption makes this server the primary, so it needs a --priority above 0"))
	case step == decide.Found:
		return errors.New("waiting for a server with a --priority above 0 to create the database")
	case step == decide.Offer:
		return s.withClaim(ctx, state, func(w *ledger.Writer) error { return s.offer(w, dir) })
	case step == decide.Rewind:
		return s.rewind(ctx)
	}
	return s.clone(ctx)
}

// follow accepts a directory that has no WAL which the stream lacks, and serves it.
func (s *supervisor) follow(ctx context.Context, state decide.State, dir decide.Directory) error {
	if s.member.altered(ctx) && !dir.Altered() || s.in.Running(ctx) { // dir may be stale if step has waited for WALLE
		return errors.New("someone else has started PostgreSQL meanwhile")
	}
	t := dir.History.Last().Timeline
	if !dir.Copied {
		if err := s.in.WAL(dir.SegmentSize).EraseAfter(t, dir.End); err != nil {
			return err
		}
	}
	// A directory that has never had a seal (see decide.Seal) has no record of the timeline on which it was the
	// primary, so record that now.
	if dir.Seal == decide.NoSeal && dir.WasPrimary {
		if err := s.member.unseal(t); err != nil {
			return err
		}
	}
	if err := errors.Join(s.member.seal(), s.dropStaleSlots(state)); err != nil {
		return err
	}
	return s.serve(ctx, state)
}

// matches compares the last WAL that the directory and the stream should have in common.
func (s *supervisor) matches(ctx context.Context, state decide.State, dir decide.Directory) (bool, error) {
	end := decide.Common(state, dir)
	if end == 0 || dir.Database != state.Database {
		return false, nil
	}
	from := max(end-wal.PageSize, state.SegmentSize.Start(end-1))
	local, err := s.in.WAL(dir.SegmentSize).Read(dir.History, from, end)
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	stored, err := s.ledger.Read(ctx, state.Timeline(), from, len(local))
	if errors.Is(err, ledger.ErrBehind) {
		s.Log.Warn("the directory cannot catch up", "error", err)
		return false, nil
	}
	return bytes.Equal(local, stored), err
}

// withClaim calls work while it holds the claim. It returns without calling work if the stream's WAL changes
// first, or if WALLE is unreachable. It releases the claim afterwards instead of keeping it for a promotion,
// because a standby that is already running can take over sooner than this server.
func (s *supervisor) withClaim(ctx context.Context, state decide.State, work func(*ledger.Writer) error) error {
	changed := func(now decide.State) bool { return now.Timeline() != state.Timeline() || now.End != state.End }
	waiting, stop := until(ctx, pollStream, context.Canceled, func(ctx context.Context) bool {
		quickly, cancel := context.WithTimeout(ctx, minSilence)
		defer cancel()
		if s.ledger.Ping(quickly) != nil {
			return true
		}
		now, err := s.ledger.State(ctx)
		return err != nil || changed(now) // the next call of step gets the error again, and handles it
	})
	w, err := s.ledger.Campaign(waiting, s.Name, s.Lease)
	stop()
	if errors.Is(err, context.Canceled) {
		return nil
	}
	if err != nil {
		return err
	}
	defer w.Resign()
	if changed(w.State()) {
		return nil
	}
	s.expire(ctx, w)
	return work(w)
}

// found founds the database: it begins the stream with the directory's last segment.
func (s *supervisor) found(ctx context.Context, w *ledger.Writer) error {
	if s.in.Empty() {
		if err := s.in.Create(ctx); err != nil {
			return err
		}
		if !w.Claim.Valid() { // another server may have created its own database
			return errors.New("the claim has ended while the database was created")
		}
		if _, err := s.in.Install(ctx); err != nil {
			return err
		}
	}
	if err := s.in.CheckAdoption(s.EmptyUnlogged); err != nil {
		return err
	}
	dir, err := s.in.Inspect(ctx)
	if err != nil {
		return err
	}
	state := decide.State{Database: dir.Database, History: dir.History, End: dir.SegmentSize.Start(dir.End - 1)}
	first, err := s.in.WAL(dir.SegmentSize).Read(dir.History, state.End, min(dir.End, state.End+ledger.MaxAppend))
	if err != nil {
		return err
	}
	if err := w.Begin(state, first); err != nil {
		return err
	}
	return s.offer(w, dir)
}

// offer appends the WAL that only the directory has (P6).
func (s *supervisor) offer(w *ledger.Writer, dir decide.Directory) error {
	for from := w.State().End; from < dir.End; from = w.State().End {
		data, err := s.in.WAL(dir.SegmentSize).Read(dir.History, from, min(dir.End, from+ledger.MaxAppend))
		if err != nil {
			return err
		}
		if err := w.Append(from, data); err != nil {
			return err
		}
	}
	return nil
}
