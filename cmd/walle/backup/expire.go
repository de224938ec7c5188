package backup

import (
	"fmt"
	"slices"
	"time"
)

// expired returns how many of the oldest records are not needed to restore any time within r.keep before now. The last
// record before that period is still needed. A record counts as old only if it is old both by the node's clock and by
// this machine's clock.
//
// A record that both clocks place in the future has a wrong date. It expires when a later record becomes the oldest
// one needed.
func (r *run) expired(now *record) int {
	records := r.history.records
	if r.keep == 0 {
		return len(records)
	}
	clocks := []time.Time{now.Began, time.Now()}
	slices.SortFunc(clocks, time.Time.Compare)
	isOld := func(i int) bool { return !records[i].began.After(clocks[0].Add(-r.keep)) }
	isAhead := func(i int) bool { return records[i].began.After(clocks[1]) }

	n := 0
	if len(records) > 1 && isAhead(0) && isOld(1) {
		n = 1 // skip only one: if several records at the start are in the future, both clocks may be wrong instead
	}
	recent := -1 // the first record that may be within the period
	for i := n; i < len(records); i++ {
		switch {
		case !isOld(i):
			if recent < 0 && (i == n || !isAhead(i)) {
				recent = i
			}
		// This record is dated before record n although it follows it, so its clock was behind. It must not make record
		// n expire.
		case records[i].began.Before(records[n].began) && isOld(n):
		case recent < 0:
			n = i
		default:
			r.warn(fmt.Sprintf("pruning stops at %s, which is dated after the later %s. If the first date is the wrong one, "+
				"remove that record", records[recent], records[i]))
			return n
		}
	}
	return n
}
