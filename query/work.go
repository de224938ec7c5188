package query

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
)

const (
	// maxPlanParts bounds the expressions and columns of a plan, with all their copies. A statement without copies has
	// at most half a million.
	maxPlanParts = 4_000_000
	// maxPlanDepth is twice the depth of any tree that the parser admits. Only names lead deeper.
	maxPlanDepth = 20_000
	// textPerPart is how many bytes of a constant count as one more part.
	textPerPart = 32

	// Up to freeSteps, planning neither waits for a turn nor looks at the heap. Then it does both every stepsPerLook.
	freeSteps, stepsPerLook = 16_384, 256
	// From hugeSteps on, planning is itself a likely cause of a full heap.
	hugeSteps = 250_000
)

// work bounds the planning of one statement, and lets it be stopped. The parser bounds only the text, and a short text
// can ask for much: a name may stand for a large thing many times, and some forms analyze an operand more than once.
// So each recursion of the planner calls enter, and each loop that is not linear in the text calls step or build.
//
// The methods panic with an error for pgerror.Recover, because some parts of the planner try another reading after an
// error, and others return none. The zero value has no context and no limit on the heap.
type work struct {
	running func() context.Context // see Env.Running
	memory  *memory.Limit

	steps, parts   int
	depth, deepest int
}

// context returns nil if nothing can stop the planning.
func (w *work) context() context.Context {
	if w.running == nil {
		return nil
	}
	return w.running()
}

// step counts n small steps, whose results are garbage soon.
func (w *work) step(n int) {
	ctx, before := w.context(), w.steps
	stopIfEnded(ctx)
	w.steps += n
	if w.steps < freeSteps || before/stepsPerLook == w.steps/stepsPerLook {
		return
	}
	if ctx != nil {
		turn.Step(ctx)
	}
	if err := w.memory.CheckHeadroom(); err != nil && w.steps < hugeSteps {
		panic(err)
	} else if err != nil {
		panic(errTooComplex("Its plan needs more memory than this node has left."))
	}
}

// build counts n parts that the plan is about to get.
func (w *work) build(n int) {
	w.parts += n
	if w.parts > maxPlanParts {
		panic(errTooComplex("A plan may have %d expressions and columns, with all their copies.", maxPlanParts))
	}
	w.step(n)
}

// reuse counts one more use of an expression. The plan shares it, but each walk and each String meets it again.
func (w *work) reuse(e expr) {
	bytes := 0
	walk(e, func(e expr) bool {
		bytes += textPerPart
		switch e := e.(type) {
		case *constant:
			bytes += int(e.value.SizeUpTo(datum.MaxText) - datum.Null.Size())
		case *computed:
			bytes += len(e.text)
		case *outerColumn:
			bytes += len(e.name)
		}
		return true
	})
	w.build(bytes / textPerPart)
}

// enter begins a level of a recursion, which leave ends. No recover survives the overflow of a stack.
func (w *work) enter() {
	w.reach(1)
	w.depth++
	w.build(1)
}

func (w *work) leave() { w.depth-- }

// reach notes that the plan goes on for so many levels below the present one.
func (w *work) reach(levels int) {
	w.deepest = max(w.deepest, w.depth+levels)
	if w.deepest > maxPlanDepth {
		panic(errTooComplex("A plan may be nested %d deep, with the WITH queries and windows that it names.", maxPlanDepth))
	}
}

// measure returns a function that tells how many levels below the present one the planner has reached since.
func (w *work) measure() (levels func() int) {
	before := w.deepest
	w.deepest = w.depth
	return func() int {
		levels := w.deepest - w.depth
		w.deepest = max(w.deepest, before)
		return levels
	}
}

// stopIfEnded panics for pgerror.Recover if ctx, which may be nil, has ended. The session knows the reason.
func stopIfEnded(ctx context.Context) {
	if ctx != nil && ctx.Err() != nil {
		panic(pgerror.Newf(pgerrcode.QueryCanceled, "canceling statement due to user request"))
	}
}

func errTooComplex(detail string, args ...any) *pgerror.Error {
	return pgerror.Newf(pgerrcode.StatementTooComplex, "statement too complex").WithDetail(detail, args...).
		WithHint("Break it into several statements.")
}
