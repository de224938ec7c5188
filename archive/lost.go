package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sort"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/replication"
)

// Abandon gives up entries of an archived stream that cannot be read, and keeps those before them. It deletes no object.
// If the members have some of the entries, they evict them once all earlier ones are archived.
func (s *Service) Abandon(ctx context.Context, d state.Desc, lost object.Span) error {
	if err := s.cfg.Catalog.Requires(ctx, state.Version8, "ABANDON ENTRIES"); err != nil {
		return err
	}
	b, err := s.cfg.Engine.Bounds(ctx, d.ID, d.Config)
	if err != nil {
		return err
	}
	lost.First = max(lost.First, b.First) // an object may begin with trimmed entries
	local, _ := s.cfg.Engine.Tiers.Local(d.ID)
	switch evicted := lost.Last < local.First && lost.Last <= d.Extent().Last.ID; {
	case lost.First > lost.Last || lost.Last > b.Commit:
		err = state.Invalid(fmt.Sprintf("The stream has the entries %d to %d.", b.First, b.Commit), hintLostRange)
	case !evicted && !d.Archives():
		err = state.Invalid("Only the archive can keep the entries before a lost range.", "Set local_retention or local_bytes first.")
	case len(d.Archived.Lost) >= state.LostRangesMax:
		err = state.Invalid("The stream has too many abandoned ranges.", "Restore a backup.")
	case evicted:
		err = s.checkObjectsLost(ctx, d, lost)
	default:
		err = s.checkEntriesLost(ctx, d, lost)
	}
	if err != nil {
		return err
	}
	step := &state.StreamArchived{ID: d.ID, Recovered: d.Config.Recovered, Step: state.ArchiveAbandoned}
	step.First, step.Last.ID = lost.First, lost.Last
	_, err = s.cfg.Catalog.Propose(ctx, "alter", step)
	return err
}

const hintLostRange = "Give the entries that walle status names, or the error of a read."

// checkObjectsLost returns an error if the archive has an intact object with some of the entries.
func (s *Service) checkObjectsLost(ctx context.Context, d state.Desc, lost object.Span) error {
	st, err := s.Stream(ctx, s.cfg.Catalog.Snapshot(), d)
	if err != nil {
		return auditError(err)
	}
	m, _, err := s.Relist(ctx, st, lost)
	if err := cmp.Or(err, st.Folder.Check(ctx)); err != nil {
		return auditError(err)
	}
	for _, n := range m.Within(lost) {
		if err := st.Folder.ReadBack(ctx, n); err == nil {
			return state.Invalid(fmt.Sprintf("The entries %d to %d are intact.", n.First, n.Last), hintLostRange)
		} else if !errors.As(err, new(*DamageError)) {
			return auditError(err)
		}
	}
	return nil
}

// checkEntriesLost checks both ends of a range on the members. Its last entry must be the first intact one, because the
// next object and the members' logs go on from that entry's chain.
func (s *Service) checkEntriesLost(ctx context.Context, d state.Desc, lost object.Span) error {
	for _, id := range []replication.EntryID{lost.First, max(lost.First, lost.Last-1)} {
		if _, err := s.MarkOf(ctx, d, id); err == nil {
			return state.Invalid(fmt.Sprintf("Entry %d is intact.", id), hintLostRange)
		} else if engine.KindOf(err) != engine.KindCorrupt {
			return err
		}
	}
	_, err := s.MarkOf(ctx, d, lost.Last)
	if engine.KindOf(err) == engine.KindCorrupt {
		return state.Invalid(fmt.Sprintf("Entry %d is damaged, and the stream needs the checksum of the last abandoned entry.", lost.Last),
			s.HintAbandon(ctx, d, lost))
	}
	return err
}

// HintAbandon returns the statement that gives up some damaged entries on the members, and any that follow them.
func (s *Service) HintAbandon(ctx context.Context, d state.Desc, damaged object.Span) string {
	known, _ := s.cfg.Engine.Known(d.ID)
	isIntact := func(after int) bool {
		id := damaged.Last + replication.EntryID(after)
		if id > known.Commit {
			return true
		}
		_, err := s.MarkOf(ctx, d, id)
		return engine.KindOf(err) != engine.KindCorrupt
	}
	reach := 1
	for !isIntact(reach) {
		reach *= 2
	}
	last, prepare := damaged.Last+replication.EntryID(sort.Search(reach, isIntact)), "save"
	if last > known.Commit {
		prepare = "append a dummy as"
	}
	return fmt.Sprintf("If no member can repair it, %s entry %d, and run ALTER STREAM %s ABANDON ENTRIES %d TO %[2]d.",
		prepare, last, quote.Name(d.Name), damaged.First)
}

// MarkOf reads a committed entry.
func (s *Service) MarkOf(ctx context.Context, d state.Desc, id replication.EntryID) (engine.Mark, error) {
	scan, err := s.cfg.Engine.Read(ctx, engine.ReadRequest{Stream: d.ID, Config: d.Config, From: id, To: id})
	if err != nil {
		return engine.Mark{}, err
	}
	defer scan.Close()
	if !scan.Next(ctx) {
		return engine.Mark{}, cmp.Or[error](scan.Err(), state.ErrMovedOn)
	}
	return markOf(scan.Entry()), nil
}

// Unexpected returns err, unless it is only about entries that were abandoned.
func (st *Stream) Unexpected(err error) error {
	if damage, ok := errors.AsType[*DamageError](err); ok && st.IsAbandoned(damage.First, damage.Last) {
		return nil
	}
	return err
}

// CheckHoles returns an error for the first entries of a span that no object has, and that were not abandoned.
func (st *Stream) CheckHoles(m object.Manifest, want object.Span) error {
	for _, hole := range m.Holes(want) {
		if !st.IsAbandoned(hole.First, hole.Last) {
			return st.Folder.Missing(hole)
		}
	}
	return nil
}

// NoteDamage makes damage a finding, unless its entries were abandoned. It ignores other errors.
func (s *Service) NoteDamage(id replication.StreamID, err error) {
	d, _ := s.cfg.Catalog.Snapshot().StreamByID(id)
	if damage, ok := errors.AsType[*DamageError](err); ok && !d.IsAbandoned(damage.First, damage.Last) {
		s.Findings.Set(id, Damaged, damage)
	}
}
