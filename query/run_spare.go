package query

import "context"

// spareRun keeps the memory of a plan's last run for reuse in its next run. A lookup, or a row of RETURNING, would
// otherwise spend much of its time on allocation. The zero value is empty.
type spareRun struct{ run *run }

// begin is like newRun, but reuses the spare run if there is one. env must be the same in each call.
func (s *spareRun) begin(ctx context.Context, env *Env, args []Value) *run {
	r := s.run
	if r == nil {
		r = newRun(ctx, *env, args)
	} else {
		if env.Session != nil {
			r.codec.Reset(env.Session.Style())
		}
		r.start(ctx, env, args)
	}
	s.run, r.spare = nil, s
	return r
}

// keep stores a closed run for reuse, and clears all of the run's references.
func (s *spareRun) keep(r *run) {
	r.codec.Reset(r.codec.Style())
	*r = run{codec: r.codec, firstScan: r.firstScan.emptied(), firstProjection: r.firstProjection.emptied()}
	s.run = r
}

// isAlone reports whether nothing can refer to the run after it is closed, so that it can be reused. Otherwise,
// parallel workers, an abandoned computation, or a goroutine that spills the statement may still refer to it.
func (r *run) isAlone() bool {
	return r.shared == nil && r.temp == nil && !r.hasDetached && !r.keepsRows && !r.follows
}

// firstOf holds reusable memory for the first T that a run allocates.
type firstOf[T any] struct {
	memory *T
	taken  bool
}

// take returns a zero T.
func (f *firstOf[T]) take() *T {
	if f.taken {
		return new(T)
	}
	if f.memory == nil {
		f.memory = new(T)
	}
	f.taken = true
	return f.memory
}

func (f firstOf[T]) emptied() firstOf[T] {
	if f.taken {
		var zero T
		*f.memory = zero
	}
	return firstOf[T]{memory: f.memory}
}
