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
	// maxPlanParts bounds the number of expressions and columns in a plan, including all their copies. A statement
	// that needs no copies has at most half a million.
	maxPlanParts = 4_000_000
	// maxPlanDepth is twice the depth of any tree that the parser admits. A plan gets deeper only through references
	// to WITH queries and named windows.
	maxPlanDepth = 20_000
	// textPerPart is how many bytes of a constant count as one more part of the plan, towards maxPlanParts.
	textPerPart = 32

	// For the first freeSteps steps, planning neither waits for a turn on a processor nor checks the heap. After that,
	// it does both every stepsPerLook steps.
	freeSteps, stepsPerLook = 16_384, 256
	// Once planning has taken hugeSteps steps, it is itself a likely cause of a full heap.
	hugeSteps = 250_000
)

// work bounds the cost of planning one statement, and makes the planning cancellable.
//
// The parser limits only the length of the text, but a short text can be expensive: a name can stand for a large
// expression many times, and some forms analyze an operand more than once. So each recursive call of the planner calls
// enter, and each loop that is not linear in the text calls step or build.
//
// The methods report an error by panicking, and pgerror.Recover catches it. A returned error could get lost, because
// some parts of the planner try another interpretation after an error, and others cannot return one. The zero value
// has no context and no limit on the heap.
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

// step counts n small units of work that leave no lasting allocations.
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

// reuse counts one more use of an expression. The plan shares the expression, but every walk and every String visits
// it once for each use.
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

// enter begins a level of recursion, and leave ends it. The depth must be limited, because a stack overflow cannot be
// recovered.
func (w *work) enter() {
	w.reach(1)
	w.depth++
	w.build(1)
}

func (w *work) leave() { w.depth-- }

// reach records that the plan extends the given number of levels below the current one.
func (w *work) reach(levels int) {
	w.deepest = max(w.deepest, w.depth+levels)
	if w.deepest > maxPlanDepth {
		panic(errTooComplex("A plan may be nested %d deep, with the WITH queries and windows that it names.", maxPlanDepth))
	}
}

// measure returns a function that reports how many levels below the current one the planner has descended since this
// call.
func (w *work) measure() (levels func() int) {
	before := w.deepest
	w.deepest = w.depth
	return func() int {
		levels := w.deepest - w.depth
		w.deepest = max(w.deepest, before)
		return levels
	}
}

// stopIfEnded panics with a cancellation error for pgerror.Recover if ctx has ended. ctx may be nil. The error is
// generic, since only the session knows the reason.
func stopIfEnded(ctx context.Context) {
	if ctx != nil && ctx.Err() != nil {
		panic(pgerror.Newf(pgerrcode.QueryCanceled, "canceling statement due to user request"))
	}
}

func errTooComplex(detail string, args ...any) *pgerror.Error {
	return pgerror.Newf(pgerrcode.StatementTooComplex, "statement too complex").WithDetail(detail, args...).
		WithHint("Break it into several statements.")
}
