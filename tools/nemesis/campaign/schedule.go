package campaign

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/backoff"
)

// A Schedule injects faults, and ends each of them before it returns. Its error is a violation.
type Schedule func(ctx context.Context, s *Scene) error

const (
	stormsInARow = 6
	stormTime    = 20 * time.Second
)

// Listed injects each fault once, in the order of Config.Faults. Each fault runs alone, and lasts for the whole
// FaultTime.
func Listed(ctx context.Context, s *Scene) error {
	s.Alone = true
	for _, f := range s.faults {
		s.alone(ctx, f, s.FaultTime)
	}
	return nil
}

// Mixed injects each fault alone, in random order, and then runs some storms. It repeats that for Config.Duration.
func Mixed(ctx context.Context, s *Scene) error {
	s.Alone = true // the lanes of a storm have their own scenes
	ctx, cancel := context.WithTimeout(ctx, s.Duration)
	defer cancel()
	for ctx.Err() == nil {
		for _, f := range shuffled(s, s.faults) {
			s.alone(ctx, f, s.someTime())
		}
		for range stormsInARow {
			s.storm(ctx)
		}
	}
	return nil
}

// Storms keeps several faults in effect at once, for Config.Duration.
func Storms(ctx context.Context, s *Scene) error {
	ctx, cancel := context.WithTimeout(ctx, s.Duration)
	defer cancel()
	for ctx.Err() == nil {
		s.storm(ctx)
	}
	return nil
}

// storm lets each lane inject faults independently, for stormTime. The storm begins once the first fault of each lane
// is prepared. If the operator is in the middle of a procedure when the time is up, storm waits until the procedure is
// complete.
func (s *Scene) storm(ctx context.Context) {
	byLane := map[Lane][]Fault{}
	for _, f := range s.faults {
		byLane[f.Lane] = append(byLane[f.Lane], f)
	}
	var lanes []func(context.Context)
	for _, lane := range slices.Sorted(maps.Keys(byLane)) {
		s := s.fork()
		first := s.prepared(ctx, Pick(s, byLane[lane]))
		lanes = append(lanes, func(ctx context.Context) {
			for f := first; backoff.Sleep(ctx, s.UpTo(s.FaultTime/2)); f = s.prepared(ctx, Pick(s, byLane[lane])) {
				s.inject(ctx, f, "several at once", s.someTime())
			}
		})
	}
	stormy, cancel := context.WithTimeout(ctx, stormTime)
	defer cancel()
	var running sync.WaitGroup
	for _, inject := range lanes {
		running.Go(func() { inject(stormy) })
	}
	running.Wait()
	<-stormy.Done() // there may be no lanes
	s.calm(ctx)
}

// Scene.meanwhile injects one fault after another in the background, until stop is called. It leaves out the
// operator's faults, because the operator is busy with the schedule's own procedure.
func (s *Scene) meanwhile(ctx context.Context) (stop func()) {
	faults := slices.DeleteFunc(slices.Clone(s.faults), func(f Fault) bool { return f.Lane == Operations })
	ctx, cancel := context.WithCancel(ctx)
	var striking sync.WaitGroup
	s = s.fork()
	striking.Go(func() {
		for len(faults) > 0 && backoff.Sleep(ctx, s.UpTo(5*time.Second)) {
			s.alone(ctx, Pick(s, faults), s.someTime())
		}
	})
	return func() {
		cancel()
		striking.Wait()
	}
}

func (s *Scene) someTime() time.Duration { return s.FaultTime/10 + s.UpTo(s.FaultTime*9/10) }

// Scene.alone injects a fault, and waits until the clients have recovered from it.
func (s *Scene) alone(ctx context.Context, f Fault, lasts time.Duration) {
	s.inject(ctx, s.prepared(ctx, f), f.Name, lasts)
	s.calm(ctx)
}

func (s *Scene) prepared(ctx context.Context, f Fault) Fault {
	if f.Prepare != nil && ctx.Err() == nil {
		s.check(f.Prepare(s))
	}
	return f
}

// inject starts a fault, waits, and heals it. The time to recover is recorded under label. If ctx ends, the fault ends
// at once.
func (s *Scene) inject(ctx context.Context, f Fault, label string, lasts time.Duration) {
	if ctx.Err() != nil || s.Failed() {
		return
	}
	for _, w := range s.Workloads {
		if w, ok := w.(Provoker); ok {
			w.Provoke(ctx)
		}
	}
	s.Lasts = lasts
	s.check(s.during(f, func(st Strike) error {
		for _, p := range s.tracked {
			if slices.Contains(st.Hits, p.Leader.Load()) {
				p.Hit(label, s.Now())
			}
		}
		if st.Heal == nil {
			s.Say("%s: %s", f, st.What)
			return nil
		}
		s.Say("%s: %s, for %v", f, st.What, lasts.Round(100*time.Millisecond))
		backoff.Sleep(ctx, lasts)
		return nil
	}))
}

// Scene.during injects a fault, and calls the function observe while the fault is in effect.
func (s *Scene) during(f Fault, observe func(Strike) error) error {
	defer s.struck.begin(f, s.Now)()
	st, err := f.Strike(s)
	if err == nil {
		s.Count("fault "+f.Name, 1)
		err = observe(st)
	}
	if st.Heal != nil {
		err = errors.Join(err, st.Heal())
	}
	if err != nil {
		return fmt.Errorf("fault %s: %w", f, err)
	}
	return nil
}

// calm gives the clients some time without faults, in which all have to make progress.
func (s *Scene) calm(ctx context.Context) {
	backoff.Sleep(ctx, s.FaultTime/6)
	if err := s.awaitProgress(ctx, 1); ctx.Err() == nil {
		s.check(err)
	}
}
