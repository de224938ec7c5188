package archiver

import (
	"context"
	"errors"
	"fmt"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// A replica's log has no holes, but the archive may. So an abandoned range leaves the members in three steps: the entries
// before it are archived at once, the archive's last entry skips to its end, and all of them are evicted.

// beforeLost returns the part of a span before its first abandoned entry, and whether it has one.
func (v *visit) beforeLost(s object.Span) (_ object.Span, cut bool) {
	lost, ok := v.stream.NextLost(s.First)
	if !ok || lost.First > s.Last {
		return s, false
	}
	return object.Span{First: s.First, Last: lost.First - 1}, true
}

// skipLost takes the archive, and then the members, past an abandoned range that is next in turn.
func (v *visit) skipLost(ctx context.Context) error {
	st, x := v.stream, v.stream.Extent()
	lost, ok := st.NextLost(v.alsoLocal().First)
	if ok && lost.First <= v.alsoLocal().First && lost.Last <= x.Last.ID && v.isRecorded() {
		return v.cfg.Engine.Tiers.Evict(ctx, engine.TrimRequest{Stream: st.ID, Config: st.Config, First: lost.Last + 1})
	}
	next := v.unarchived().First
	if lost, ok = st.NextLost(next); !ok || lost.First > next {
		return nil
	}
	if err := v.mayWrite(st); err != nil {
		return err
	}
	last, err := v.cfg.Archive.MarkOf(ctx, st.Desc, lost.Last)
	if err != nil {
		return err
	}
	return v.commit(ctx, state.StreamArchived{
		Step: state.ArchiveExtended, Location: st.Location.ID, Prev: x.Head, Extent: state.Extent{First: next, Last: last, Head: x.Head},
	})
}

// explainDamage adds to the error of an upload how to go on, if the members cannot read an entry.
func (v *visit) explainDamage(ctx context.Context, err error) error {
	e, ok := errors.AsType[*engine.Error](err)
	if !ok || e.Kind != engine.KindCorrupt || e.Entry <= v.stream.Extent().Last.ID {
		return err
	}
	return fmt.Errorf("%w. %s", err, v.cfg.Archive.HintAbandon(ctx, v.stream.Desc, object.Span{First: e.Entry, Last: e.Entry}))
}
