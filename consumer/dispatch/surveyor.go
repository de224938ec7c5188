package dispatch

import (
	"context"
	"time"

	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
)

// surveyor reads one queue.Survey at a time on a goroutine of its own. Scheduled entries may be months old and in the
// archive, and reading them should not delay receipts or other entries.
type surveyor struct {
	survey *queue.Survey // nil if none is under way
	stop   context.CancelFunc
	done   chan struct{} // the goroutine owns survey and err until it closes done
	err    error

	optional bool  // the running or failed survey serves only to advance the position; no release needs it
	failure  error // the error of the last finished survey, unless that survey was optional
	failedAt time.Time
}

// readFunc is entryReader.read.
type readFunc func(ctx context.Context, from, last replication.EntryID, visit visitor) error

type visitor = func(queue.Entry, *replication.Entry) bool

// start begins the survey that the queue needs, unless one is running. It calls wake when the survey ends.
//
// If a release needs a survey, start cancels a running optional survey. An optional survey only lets the position
// advance. It may be waiting for the archive, and would delay a needed survey that perhaps reads only local entries.
func (s *surveyor) start(ctx context.Context, q *queue.Queue, read readFunc, wake func()) {
	if s.optional && q.NeedsSurvey() {
		s.close()
	}
	if s.survey != nil || time.Since(s.failedAt) < readPause {
		return
	}
	if s.survey = q.NextSurvey(); s.survey == nil {
		s.failure = nil
		return
	}
	ctx, s.stop = progress.WithTimeout(ctx, readTimeout)
	s.done, s.optional = make(chan struct{}), !q.NeedsSurvey()
	go s.run(ctx, read, wake)
}

func (s *surveyor) run(ctx context.Context, read readFunc, wake func()) {
	s.err = read(ctx, s.survey.From, s.survey.To, func(e queue.Entry, _ *replication.Entry) bool {
		s.survey.Add(e)
		return true
	})
	close(s.done)
	wake()
}

// await reports whether the survey has ended in time.
func (s *surveyor) await(until time.Time) bool {
	if s.survey == nil || !time.Now().Before(until) {
		return false
	}
	select {
	case <-s.done:
		return true
	case <-time.After(time.Until(until)):
		return false
	}
}

// collect gives a survey that has ended to its queue.
func (s *surveyor) collect(q *queue.Queue) {
	select {
	case <-s.done:
	default:
		return
	}
	s.stop()
	switch {
	case s.err == nil:
		q.Surveyed(s.survey)
		*s = surveyor{}
	case s.optional:
		*s = surveyor{optional: true, failedAt: time.Now()}
	default:
		*s = surveyor{failure: s.err, failedAt: time.Now()}
	}
}

// close abandons the running survey.
func (s *surveyor) close() {
	if s.survey != nil {
		s.stop()
		<-s.done
	}
	*s = surveyor{}
}
