package backup

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/walle-log/walle/engine/clock"
)

// If the clocks were once ahead, a stream's new entries keep that future timestamp until real time catches up. The
// same holds for the catalog's log, which dates the creation of streams. A restore to a time cannot tell which of
// these entries and streams existed at that time.

// datedAhead returns a warning if the stream had a timestamp in the future when it was saved, and "" otherwise. The
// warning is meant to follow the stream's name. saved is the time of the save, or a later time.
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

// refuseFutureDates sets an error on the job of each stream that has future timestamps in the loaded records. It adds
// a job if the stream has none. A record does not say when its run ended, so the start of the next run serves as a
// bound.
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
