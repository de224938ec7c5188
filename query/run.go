package query

import (
	"cmp"
	"context"
	"io"
	"iter"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/tempfile"
)

// defaultWorkMem is used when Env.WorkMem is 0.
const defaultWorkMem = 64 << 20

// run is the state of one execution of a plan: its arguments, snapshot, memory and temporary file. A plan can be
// executed many times, so anything that must last for exactly one execution belongs here. For example, the result of
// an uncorrelated subquery is stored in shared.
type run struct {
	builtins.Statement // the part that functions can see
	args               []Value
	env                Env
	shared             map[any]any    // materialized CTEs and uncorrelated subqueries, by their plan node
	temp               *tempfile.File // holds what exceeds work_mem; nil until it is needed
	// spillPanic is a panic that occurred while another goroutine spilled this statement's rows (see offerToSpill). It
	// fails this statement, and not the statement that needed the memory.
	spillPanic   error
	hashWidth    int               // see hashedBits; 0 before the first call
	snapshot     relation.Snapshot // if nil, scans read the current state of each relation
	follows      bool              // the statement reads a tail
	atSnapshot   bool              // the part of the plan that is running reads the snapshot: see tail_snapshot.go
	keepsRows    bool              // a step that keeps rows has begun: see rowBudget
	openedCTEs   int
	leftovers    []leftover
	fewLeftovers [4]leftover // the initial backing array of leftovers

	// See run_spare.go.
	spare           *spareRun // gets the run when it is closed; or nil
	hasDetached     bool
	codec           *Codec // the statement's original Codec; Statement.Codec may be replaced
	firstScan       firstOf[scanRows]
	firstProjection firstOf[projectRows]
}

func newRun(ctx context.Context, env Env, args []Value) *run {
	r := &run{codec: NewCodec(env)}
	r.start(ctx, &env, args)
	return r
}

// start takes the session's settings and time.
func (r *run) start(ctx context.Context, env *Env, args []Value) {
	r.args, r.env = args, *env
	r.Statement = builtins.Statement{Ctx: ctx, Catalog: env.catalog(), Codec: r.codec, Memory: env.Memory, WorkMem: env.WorkMem}
	r.Ledger.Account, r.Workspace.Account = env.Account, env.Account
	if s, ok := env.Session.(MemorySetting); ok && r.WorkMem == 0 {
		r.WorkMem = s.WorkMem()
	}
	r.WorkMem = cmp.Or(r.WorkMem, defaultWorkMem)
	if env.Session != nil {
		r.Now = env.Session.TransactionTime()
	}
}

// view returns a relation of the plan as this execution sees it.
func (r *run) view(rel relation.Relation) relation.Relation {
	if r.snapshot == nil {
		return rel
	}
	if w, ok := rel.(*instrumentedRelation); ok {
		return &instrumentedRelation{Relation: r.view(w.Relation), read: w.read, node: w.node}
	}
	if r.atSnapshot {
		return r.snapshot.Pinned(rel)
	}
	return r.snapshot.View(rel)
}

// share returns the value that the run has stored under key, or calls build and stores its result. Errors are stored
// too, because a hint ignores the error of its subquery. Without the stored error, the subquery would run again for
// each row. It might then even succeed when the original condition evaluates it.
func share[T any](r *run, key any, build func() (T, error)) (none T, _ error) {
	switch stored := r.shared[key].(type) {
	case T:
		return stored, nil
	case error:
		return none, stored
	}
	v, err := build()
	if err != nil {
		if err != relation.ErrPaused && r.Ctx.Err() == nil {
			r.keep(key, err)
		}
		return none, err
	}
	r.keep(key, v)
	return v, nil
}

// keep stores v under key. If v is an io.Closer, it is closed with the run.
func (r *run) keep(key, v any) {
	if r.shared == nil {
		r.shared = map[any]any{}
	}
	r.shared[key] = v
}

// close releases everything that the run holds, including the iterators in shared. The run must not be used
// afterwards.
func (r *run) close() error {
	if r.spare != nil && r.isAlone() {
		defer r.spare.keep(r)
	}
	var err error
	for _, v := range r.shared {
		if c, ok := v.(io.Closer); ok {
			err = cmp.Or(err, c.Close())
		}
	}
	r.shared = nil
	r.forgetLeftovers()
	r.Ledger.Close()
	r.Workspace.Repay()
	if r.temp != nil {
		err = cmp.Or(err, r.temp.Close())
		r.temp = nil
	}
	return err
}

// rowBudget returns the budget of a step that keeps the rows of its input. After this call, a long scan of the run
// must borrow a memory.Workspace first.
func (r *run) rowBudget(what string, site any) memory.Budget {
	r.keepsRows = true
	return r.yieldingBudget(what, site)
}

// yieldingBudget returns the budget of a step that spills early if the node is short of memory.
func (r *run) yieldingBudget(what string, site any) memory.Budget {
	b := r.NewBudget(what).At(site)
	b.MaySpill = r.maySpill
	return b
}

// maySpill reports whether a step can safely spill rows that would fit into work_mem. Spilling early must not cause an
// error, so the temporary file needs ample room.
func (r *run) maySpill() bool {
	ample := 4 * r.WorkMem // for several steps, and for the runs that a sort merges
	return !r.follows && r.tempFile().HasRoom(ample)
}

func (r *run) tempFile() *tempfile.File {
	if r.temp == nil {
		limit := int64(-1)
		if l, ok := r.env.Session.(TempSetting); ok {
			limit = l.TempFileLimit()
		}
		r.temp = tempfile.NewFile(r.env.Temp, limit, r.Workspace.Take)
		r.offerToSpill(r.NewBudget("buffers"), (*tempfile.File).FreeBuffers)
	}
	return r.temp
}

// rowFile makes a list of rows in the statement's temporary file. s counts the bytes that are written to the list.
func (r *run) rowFile(s *tempfile.Spilled) *tempfile.RowFile { return r.tempFile().NewRowFile(s) }

// offerToSpill lets the node call spill to free the memory of b while the statement waits for its client: see
// memory.Budget.Offer.
func (r *run) offerToSpill(b memory.Budget, spill func(*tempfile.File) error) {
	file := r.tempFile()
	b.Offer(func(bytes int64) bool {
		defer pgerror.Recover(&r.spillPanic)
		defer r.Workspace.Repay()
		return !r.follows && file.HasRoom(2*bytes) && spill(file) == nil && file.FreeBuffers() == nil
	})
}

// maxRow bounds the total size of the values in one row.
const maxRow = datum.MaxText

// smallValue is the size up to which a text does not count for maxRow.
const smallValue = 1 << 16

// evalRow evaluates a row into out, and limits its total size. Each value is limited by datum.MaxText, but a row can
// have 1664 of them.
func evalRow(list []expr, f *frame, out []Value) error {
	total := int64(0)
	var others memory.Tally
	for i, e := range list {
		v, err := e.eval(f)
		if err == nil && len(list) > 1 && v.Kind() != datum.KindString && large(v) {
			others.Room = f.run.Room()
			err = others.Add(v)
		}
		if err != nil {
			return err
		}
		out[i] = v
		if n := int64(len(v.Str())); n > smallValue {
			total += n
			if total > maxRow {
				return pgerror.Newf(pgerrcode.ProgramLimitExceeded, "row is too large").WithDetail("A row may have %d bytes.", maxRow)
			}
		}
	}
	return nil
}

// Execute runs the statement. The caller must close the rows, which hold resources until then. ctx applies only to
// opening the plan. Each call of Next has its own context.
func (p *Prepared) Execute(ctx context.Context, args []Value) (rows Rows, err error) {
	defer pgerror.Recover(&err)
	if err := p.MayRun(); err != nil {
		return nil, err
	}
	r := p.spare.begin(ctx, &p.env, args)
	r.Ledger.Resume()
	r.follows = p.ReadsAnew()
	if (len(p.reads) > 0 || p.hasTail) && p.env.Snapshot != nil {
		if r.snapshot, err = p.env.Snapshot(ctx, p.snapshotTables(), r.follows); err != nil {
			return nil, err
		}
	}
	it, err := r.open(p.root)
	if err != nil {
		return nil, cmp.Or(err, r.close())
	}
	return &result{run: r, it: it}, nil
}

// open opens the plan. It turns a panic into an error, so that the caller closes the run after a panic too.
func (r *run) open(root planNode) (rows Rows, err error) {
	defer pgerror.Recover(&err)
	return root.open(r, nil)
}

// result is the iterator that Execute returns. It passes the context of each call down to the plan.
type result struct {
	run *run // nil after Close
	it  Rows
	err error
}

func (r *result) Next(ctx context.Context) (more bool) {
	defer func() { more = more && r.err == nil }()
	defer pgerror.Recover(&r.err)
	return r.resume(ctx) && r.it.Next(ctx)
}

// resume reports whether the statement can go on.
func (r *result) resume(ctx context.Context) bool {
	if r.run == nil {
		return false
	}
	r.run.Ledger.Resume()
	r.run.Ctx = ctx
	if r.err == nil {
		r.err = r.run.spillPanic
	}
	return r.err == nil
}

func (r *result) Row() []Value { return r.it.Row() }

func (r *result) Err() error {
	if r.err != nil {
		return r.err
	}
	return r.it.Err()
}

func (r *result) Close() (err error) {
	defer pgerror.Recover(&err)
	if r.run == nil {
		return nil
	}
	r.run.Ledger.Resume()
	run, it := r.run, r.it
	// The plan's next execution may reuse the memory of the run and the iterator.
	*r = result{it: endedRows{}, err: r.Err()}
	return cmp.Or(it.Close(), run.close())
}

type endedRows struct{}

func (endedRows) Next(context.Context) bool { return false }
func (endedRows) Row() []Value              { return nil }
func (endedRows) Err() error                { return nil }
func (endedRows) Close() error              { return nil }

// Eval evaluates the list of expressions. For a RETURNING list, row is a row of the relation. For a list from
// Planner.Exprs, row is nil.
func (e *Exprs) Eval(ctx context.Context, args []Value, row []Value) ([]Value, error) {
	return e.eval(ctx, args, row, evalAll)
}

// EvalInOrder evaluates the expressions whose indexes the iterator order yields. It evaluates each one as soon as its
// index is yielded. The results of the other expressions are null.
func (e *Exprs) EvalInOrder(ctx context.Context, args []Value, order iter.Seq[int]) ([]Value, error) {
	return e.eval(ctx, args, nil, func(list []expr, f *frame, out []Value) (err error) {
		tally := memory.Tally{Room: f.run.Room()}
		for i := range order {
			if out[i], err = list[i].eval(f); err == nil && mayBeLarge(out[i]) {
				err = tally.Add(out[i])
			}
			if err != nil {
				break
			}
		}
		return err
	})
}

func (e *Exprs) eval(ctx context.Context, args, row []Value, evalList func([]expr, *frame, []Value) error) (out []Value, err error) {
	defer pgerror.Recover(&err)
	if err := e.MayRun(); err != nil {
		return nil, err
	}
	out = make([]Value, len(e.exprs))
	f := &frame{row: row, run: e.spare.begin(ctx, &e.env, args)}
	if len(e.reads) > 0 && e.env.Snapshot != nil {
		if f.run.snapshot, err = e.env.Snapshot(ctx, e.tables, false); err != nil {
			return nil, err
		}
	}
	defer func() { err = cmp.Or(err, f.run.close()) }()
	if err := evalList(e.exprs, f, out); err != nil {
		return nil, err
	}
	return out, nil
}
