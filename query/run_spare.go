package query

import "context"

// spareRun keeps the memory of a plan's last run for its next one. A look-up or a row of RETURNING would otherwise spend
// much of its time on allocating that. The zero value has none yet.
type spareRun struct{ run *run }

// begin is newRun. env must be the same in each call.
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

// keep takes a run that has been closed, and drops all that it points to.
func (s *spareRun) keep(r *run) {
	r.codec.Reset(r.codec.Style())
	*r = run{codec: r.codec, firstScan: r.firstScan.emptied(), firstProjection: r.firstProjection.emptied()}
	s.run = r
}

// isAlone reports whether nothing can refer to the run once it is closed. Workers and a computation that was left behind
// may, and so may the node while it spills the statement.
func (r *run) isAlone() bool {
	return r.shared == nil && r.temp == nil && !r.hasDetached && !r.keepsRows && !r.follows
}

// firstOf has the memory for the first T that a run makes.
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
