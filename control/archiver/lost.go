package archiver

import (
	"context"
	"errors"
	"fmt"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// If all members have lost a range of entries, an operator can abandon that range (ABANDON ENTRIES). The archive can
// skip an abandoned range, but a replica's log cannot: a replica can only drop a prefix of its log. To get rid of the
// range, the members therefore have to evict it, and all entries before it. So those entries are archived and evicted
// at once, whatever the local limits say.
//
// A replica needs the chain checksum of the entry just before its first one, and the replicas lack the checksum of the
// range's last entry. So the eviction cannot stop at the end of the range. It also takes the first object after the
// range, which is archived at once too.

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

// explainDamage returns the error of an upload. If the members have lost an entry, it adds a hint on how to abandon
// that entry.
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
