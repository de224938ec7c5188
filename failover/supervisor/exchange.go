package supervisor

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/walle-log/walle/failover/roster"
)

// exchange sends and receives reports until stop is called.
func (s *status) exchange(r roster.Roster) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ok := true; ok; ok = sleep(ctx, roster.Every) {
			if err := s.listen(ctx, r); ctx.Err() == nil {
				s.warnOf(aboutRoster, err)
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
		s.setRole(roster.Stopped)
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_, _ = r.Send(ctx, roster.Message{Server: new(s.report())}) // if this fails, the last report becomes stale
	}
}

// listen follows the roster from this server's first report on. An operator sends a request only after seeing a
// report, so no request is missed.
func (s *status) listen(ctx context.Context, r roster.Roster) error {
	// An earlier call of listen may have failed, and lost a request or an answer. A new Process value tells the
	// waiting command to give up.
	s.locked(func() { s.self.Process = rand.Text() })
	first, err := r.Send(ctx, roster.Message{Server: new(s.report())})
	if err != nil {
		return err
	}
	s.warnOf(aboutRoster, nil)
	var delivering sync.WaitGroup
	defer delivering.Wait()
	ctx, stop := beside(ctx, func(ctx context.Context) error { return s.keepReporting(ctx, r) })
	defer stop()
	var previous roster.Request // a request may be sent twice
	for m, err := range r.Follow(ctx, first) {
		if err != nil {
			return err
		}
		s.locked(func() { s.others.Add(m) })
		s.warnOf(aboutName, roster.CheckName(s.servers(), s.cfg.Name))
		switch {
		case m.Request != nil && m.Request.Server == s.cfg.Name && *m.Request != previous:
			previous = *m.Request
			delivering.Go(func() { s.deliver(ctx, *m.Request, m.Time) })
		case m.Request == nil && m.Switch != nil:
			select {
			case <-s.switches:
			default:
			}
			s.switches <- *m.Switch
		}
	}
	return nil
}

// deliver passes a request to the server. It refuses the request if the server does not take it soon, so that no
// request is carried out long after it was made.
func (s *status) deliver(ctx context.Context, request roster.Request, sent time.Time) {
	if time.Since(sent) > 2*roster.Stale {
		s.answer(request, errors.New("the request has come too late: check its link to WALLE, and its clock"))
		return
	}
	ctx, cancel := context.WithTimeout(ctx, minSilence)
	defer cancel()
	select {
	case s.requests <- request:
	case <-ctx.Done():
		s.answer(request, fmt.Errorf("it is busy, and its role is %s: try again later", s.report().Role))
	}
}

func (s *status) answer(request roster.Request, err error) {
	answer := roster.Answer{ID: request.ID}
	if err != nil {
		answer.Error = err.Error()
	}
	select {
	case s.answers <- answer:
	default: // the queue is full only while no report gets through either, so the command gives up
	}
}

func (s *status) keepReporting(ctx context.Context, r roster.Roster) error {
	for {
		var m roster.Message
		// Answers go first: the answer to a restart must arrive before a report that shows the new run.
		if len(s.answers) > 0 {
			m.Answer = new(<-s.answers)
		} else {
			select {
			case <-ctx.Done():
				return nil
			case answer := <-s.answers:
				m.Answer = &answer
			case <-s.changed:
			case <-time.After(roster.Every):
			}
		}
		m.Server = new(s.report())
		if _, err := r.Send(ctx, m); err != nil {
			return err
		}
	}
}
