package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// The order of faults in a run: first all kinds once, one at a time, in random order. Then some
// storms, in which each lane injects its own faults. Then the same again.
const (
	stormsInARow = 6
	stormTime    = 20 * time.Second
	calmAtLeast  = time.Second
	calmAtMost   = 60 * time.Second // until appends must succeed again after a fault
)

// A schedule injects faults until its context ends, and ends each of them.
type schedule struct {
	scene      *scene
	kinds      []fault
	stormsOnly bool
	stats      *stats
	say        func(format string, args ...any)
	fail       func(format string, args ...any)
	failed     func() bool // a violation was found, so the cluster may be in any state
}

func (s *schedule) run(ctx context.Context) {
	if len(s.kinds) == 0 {
		<-ctx.Done()
	}
	for ctx.Err() == nil {
		if !s.stormsOnly {
			s.eachAlone(ctx)
		}
		for range stormsInARow {
			s.calm(ctx)
			s.storm(ctx)
		}
	}
}

func (s *schedule) eachAlone(ctx context.Context) {
	for _, i := range s.scene.rand.Perm(len(s.kinds)) {
		s.calm(ctx)
		s.prepare(ctx, s.scene, s.kinds[i])
		s.once(ctx, s.scene, s.kinds[i], s.kinds[i].name, 6*time.Second)
	}
}

// prepare must come before once. If it fails, the run has a violation or was stopped.
func (s *schedule) prepare(ctx context.Context, scene *scene, f fault) {
	if f.prepare != nil && ctx.Err() == nil {
		s.report(f, f.prepare(scene))
	}
}

// once injects a fault, waits, and ends it. Its recovery time is counted under kind.
func (s *schedule) once(ctx context.Context, scene *scene, f fault, kind string, maxTime time.Duration) {
	if ctx.Err() != nil || s.failed() {
		return
	}
	at := s.scene.now()
	st, err := f.strike(scene)
	if err != nil {
		s.report(f, err)
		return
	}
	defer func() { s.report(f, st.heal()) }()
	if f.lane == operations {
		at = s.scene.now() // the operator may have waited for the cluster
	}
	lasts := time.Duration(float64(maxTime) * (0.1 + 0.9*scene.rand.Float64()))
	s.say("%s: %s, for %v", f.name, st.what, lasts.Round(100*time.Millisecond))
	s.stats.struck(f.name)
	for _, stream := range scene.streams {
		if slices.Contains(st.hits, int(stream.writer.Load())) {
			stream.hit(kind, at)
		}
	}
	_ = pause(ctx, lasts) // when the run ends, the fault ends at once
}

// report records the error of a fault as a violation, unless the run was stopped.
func (s *schedule) report(f fault, err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		s.fail("fault %s: %v", f.name, err)
	}
}

// calm waits until every affected stream has had an append acknowledged.
func (s *schedule) calm(ctx context.Context) {
	healed := s.scene.now()
	_ = pause(ctx, calmAtLeast)
	for ctx.Err() == nil {
		waiting := slices.IndexFunc(s.scene.streams, (*stream).suffers)
		if waiting < 0 {
			return
		}
		if s.scene.now()-healed > calmAtMost {
			s.fail("%s: no append is acknowledged, %v after the last fault", s.scene.streams[waiting].Name, calmAtMost)
			return
		}
		_ = pause(ctx, 50*time.Millisecond)
	}
}

// storm lets each lane inject faults independently. It begins when the first fault of each lane is
// prepared. The operator completes its last procedure after the others have stopped.
func (s *schedule) storm(ctx context.Context) {
	var lanes []func(context.Context)
	for _, l := range []lane{processes, links, disks, operations, objects} {
		if kinds := slices.DeleteFunc(slices.Clone(s.kinds), func(f fault) bool { return f.lane != l }); len(kinds) > 0 {
			lanes = append(lanes, s.prepareLane(ctx, kinds))
		}
	}
	if ctx.Err() != nil {
		return
	}
	s.say("storm: all kinds at once")
	ctx, cancel := context.WithTimeout(ctx, stormTime)
	defer cancel()
	var running sync.WaitGroup
	for _, inject := range lanes {
		running.Go(func() { inject(ctx) })
	}
	running.Wait()
}

// prepareLane prepares one of the kinds. inject strikes with it, and then with others until its
// context ends.
func (s *schedule) prepareLane(ctx context.Context, kinds []fault) (inject func(context.Context)) {
	scene := *s.scene
	scene.rand = rand.New(rand.NewPCG(s.scene.rand.Uint64(), uint64(kinds[0].lane)))
	next := func(ctx context.Context) fault {
		f := kinds[scene.rand.IntN(len(kinds))]
		s.prepare(ctx, &scene, f)
		return f
	}
	first := next(ctx)
	return func(ctx context.Context) {
		for f := first; ctx.Err() == nil; f = next(ctx) {
			_ = pause(ctx, scene.upTo(3*time.Second))
			s.once(ctx, &scene, f, "several at once", 5*time.Second)
		}
	}
}
