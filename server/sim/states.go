package sim

import (
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

const statesExisted = "reads show states that have existed"

// isWhole reports whether the entries are exactly those within the bounds, and each entry's chain checksum follows from
// that of the previous entry.
func isWhole(entries []replication.Entry, b engine.Bounds) bool {
	for i, e := range entries {
		if e.ID != b.First+replication.EntryID(i) || (i > 0 && entries[i-1].Chain.Next(e.Sum) != e.Chain) {
			return false
		}
	}
	return b.First+replication.EntryID(len(entries)) == b.Commit+1
}

// checkStates checks that each report, which is what one reading transaction has seen, shows a state that really
// existed. If a report shows the effect of statement B, it must also show every append or trim that was acknowledged
// before B began.
//
// A recovery reuses entry ids, so only statements that were answered before the first recovery count. A transaction may
// align its streams by the entries' timestamps, and the nodes' clocks differ even after correction. So two events count
// as simultaneous if they are closer than that difference (rule C1 of package cut).
func (w *world) checkStates() error {
	if w.reporter == nil {
		return nil
	}
	until := w.now()
	if recoveries := w.history.recoveriesSoFar(); len(recoveries) > 0 {
		until = recoveries[0].at
	}
	statements := w.history.only(func(s *statement) bool { return s.ended.at < until })
	for _, r := range w.reporter.reports {
		shown, lacking := r.compare(statements)
		for _, l := range lacking {
			acknowledged := l.ended.at + w.spreads.widest(min(l.began.at, r.began), r.ended)
			after := slices.IndexFunc(shown, func(s *statement) bool { return acknowledged < s.began.at })
			switch {
			case r.ended >= until:
			case after >= 0:
				return fmt.Errorf("from %v to %v, %s pins %v. That shows\n%v\nwithout\n%v", r.began, r.ended, r.node, r.bounds, shown[after], l)
			case l.verb == insert && acknowledged < r.began:
				return fmt.Errorf("from %v to %v, %s pins %v. That lacks\n%v", r.began, r.ended, r.node, r.bounds, l)
			}
		}
	}
	return nil
}

// compare returns the statements whose effects a report shows, and the acknowledged ones whose effects it lacks. It
// leaves out the appends to shared streams, because the answer to such an append may name the entries of an earlier
// append.
func (r report) compare(statements []*statement) (shown, lacking []*statement) {
	for i, d := range r.streams {
		b := r.bounds[i]
		// A first entry above 1 needs an explanation, unless the stream has a retention. The explanation is the
		// earliest trim that reaches b.First.
		explained := b.First <= 1 || d.Retention != state.Retention{}
		for _, s := range statements {
			ours := s.stream == madeBy(d)
			switch {
			case s.verb == trim && !explained && s.first >= b.First && (ours || s.stream == 0):
				shown, explained = append(shown, s), true
			case !ours || s.outcome != done:
			case s.verb == trim && s.kept > b.First:
				lacking = append(lacking, s)
			case s.verb != insert || d.Shared:
			case s.first+replication.EntryID(s.payloads)-1 > b.Commit:
				lacking = append(lacking, s)
			default:
				shown = append(shown, s)
			}
		}
	}
	return shown, lacking
}
