package archiver

import (
	"context"
	"errors"
	"fmt"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// A replica's log has no holes, but the archive may have some. So if the members have lost a range of entries, the
// entries on both sides of it are archived and evicted at once. A replica cannot begin directly after the lost range,
// since it lacks the chain checksum at that point. The range is therefore evicted together with the next object.

// firstRun returns the first run of the entries first..last that are not abandoned.
func (v *visit) firstRun(first, last replication.EntryID) (s object.Span) {
	s.First, s.Last = v.stream.Lost().FirstRun(first, last)
	return s
}

// holdsUpLoss reports whether the entries in s adjoin a lost range that is not evicted yet. That range can be evicted
// only after these entries are archived and evicted.
func (v *visit) holdsUpLoss(s object.Span) bool {
	_, ok := v.stream.Lost().Among(max(s.First-1, v.local.First), s.Last+1)
	return ok
}

// explainDamage adds a hint on how to proceed to an upload's error, if the members have lost an entry.
func (v *visit) explainDamage(ctx context.Context, err error) error {
	e, ok := errors.AsType[*engine.Error](err)
	if !ok || e.Kind != engine.KindCorrupt || e.Entry <= v.stream.Extent().Last.ID {
		return err
	}
	if hint := v.cfg.Archive.HintAbandon(ctx, v.stream.Desc, e.Entry); hint != "" {
		return fmt.Errorf("%w. %s", err, hint)
	}
	return err
}
