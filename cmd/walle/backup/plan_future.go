package backup

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/walle-log/walle/engine/clock"
)

// After the clocks were ahead, a stream's entries keep that date until the true time has caught up. So does the catalog's
// log, which dates the creation of streams. A restore to a time cannot tell which of those existed then.

// datedAhead returns a warning that follows a stream's name, if the stream had a date in the future when it was saved.
// Otherwise it returns "". saved is that time or a later one.
func datedAhead(created time.Time, last position, saved time.Time) string {
	const cause = "because clocks were wrong. --until with a time leaves out"
	switch at := time.UnixMicro(last.At); {
	case clock.IsFuture(created, saved):
		return fmt.Sprintf("has a creation time in the future (%s), %s the stream, although it may have existed then. "+
			"Restore it with --stream, and without a time", timeText(created), cause)
	case clock.IsFuture(at, saved):
		return fmt.Sprintf("has entries that are dated in the future (%s), %s these entries, although it may have had them "+
			"then. Restore it with --stream, and an entry_id for --until", timeText(at), cause)
	}
	return ""
}

// refuseFutureDates gives an error to the streams that are dated ahead in the records that the plan has loaded, and adds
// a job for those that have none. A record does not say when its run has ended, but that was before the next one began.
func (p *planner) refuseFutureDates(jobs []*job) []*job {
	for _, i := range slices.Sorted(maps.Keys(p.loaded)) {
		saved := time.Now()
		if i+1 < len(p.history.records) && p.history.records[i+1].began.Before(saved) {
			saved = p.history.records[i+1].began
		}
		for _, s := range p.loaded[i].Streams {
			text := datedAhead(s.Created, s.Last, saved)
			if text == "" {
				continue
			}
			at := slices.IndexFunc(jobs, func(j *job) bool { return j.key() == s.key() })
			if at < 0 {
				at, jobs = len(jobs), append(jobs, &job{stream: s, as: s.Name})
			}
			jobs[at].err = errors.New("it " + text)
		}
	}
	return jobs
}
