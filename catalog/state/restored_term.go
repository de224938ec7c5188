package state

import (
	"time"

	"github.com/walle-log/walle/replication"
)

// Terms are fencing tokens. So the terms of a restored stream must be above every term that the original stream has
// issued, even after the backup. They must also be above the terms of any earlier restore of the same backup. A
// restore cannot ask either of those streams. The new terms therefore leave a margin above the backup's, and rise
// with the clock.
//
// The upper 32 bits of a term are the number of the configuration in which the stream was last recovered (see
// replication.Configuration), and the lower ones count claims. A restored stream begins with a configuration number
// above the upper bits of its term. Otherwise its next recovery would not raise its terms.

const (
	// RestoreMargin is the least by which a restore raises the term. It covers the claims of the original stream since
	// the backup, and three recoveries of its whole cluster.
	RestoreMargin replication.Term = 4 * RecoveryGap << 32

	// RestoreMax is the greatest entry id and term that a restore accepts from a superuser. It leaves room for the
	// margin, and for further claims and appends. RestoreMaxUnprivileged applies to other roles. It is lower, so that
	// no such role can create a stream that a superuser cannot restore.
	RestoreMax             = 3 << 61
	RestoreMaxUnprivileged = 2 << 61
)

// termClockStart is the time from which RestoredTerm counts.
var termClockStart = time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)

// RestoredTerm returns the term above which the claims of a restored stream begin. The parameter seen is the greatest
// term in the backup. The result rises with that term, and also by at least a million for each second that passes. No
// series of claims raises a term that fast.
func RestoredTerm(seen replication.Term, now time.Time) replication.Term {
	since := max(0, now.Sub(termClockStart))
	// Put the seconds into the upper bits, so that the clock soon overtakes any recoveries of an earlier restore.
	clock := min(replication.Term(since/time.Second), RestoreMaxUnprivileged>>32-1)<<32 |
		replication.Term(since%time.Second)
	return max(clock, seen+RestoreMargin+replication.Term(since.Microseconds()))
}

// firstNumber returns the number of the first configuration of a stream that begins with term t.
func firstNumber(t replication.Term) replication.ConfigNumber {
	return replication.ConfigNumber(t>>32) + 1
}
