package query

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/parallel"
	"github.com/walle-log/walle/query/relation"
)

// longScan is the least number of entries in a scan for which prepareLong pays off.
const longScan = 1000

// prepareLong optimizes a long scan when it begins. The scan's filter then computes fixed values only once, and
// parallel workers may read ahead. A scan that sends every row to the client gets no workers, since sending is its
// bottleneck.
func (it *scanRows) prepareLong() error {
	r := it.f.run
	source, ok := it.in.(relation.Divisible)
	if !ok || it.many || it.spec.Returned && it.filter == nil || min(source.Unread(), cmp.Or(it.spec.Limit, longScan)) < longScan {
		return nil
	}
	if r.keepsRows && !r.follows { // a statement with a tail would keep the workspace forever
		if err := r.Workspace.Await(r.Ctx); err != nil {
			return err
		}
	}
	if it.spec.Limit > 0 {
		return nil
	}
	c := parallel.Config{Account: r.env.Account, Workers: r.maxWorkers(), Columns: it.spec.Columns, Descending: it.spec.Descending}
	if cond := conjunction(it.conds); cond != nil && isPortable(cond, r) {
		it.filter = ownCopy(cond, r)
		c.NewFilter = func() parallel.Filter { return newWorkerFilter(cond, r) }
	}
	if c.Workers > 0 && it.sample == nil {
		c.Columns = slices.Clone(c.Columns)
		c.Columns[it.rel.Desc().EntryID] = true // for atEntry
		it.parts = parallel.NewScan(source, c)
		it.in = it.parts
		r.keep(it.parts, it.parts) // let the run close the workers, since a step that fails may not close its input
	}
	return nil
}

// maxWorkers returns how many workers one scan may have.
func (r *run) maxWorkers() int {
	if r.env.Account == nil {
		return 0
	}
	n, _ := strconv.Atoi(r.env.setting("max_parallel_workers_per_gather")) // SET has checked it
	return n
}

// workerFilter is the filter of a scan, in a run of its own that has no session.
type workerFilter struct {
	cond      expr
	f         frame
	documents []int // the jsonb columns that cond reads
}

func newWorkerFilter(cond expr, r *run) *workerFilter {
	own := &run{env: Env{Memory: r.env.Memory}}
	own.Statement = builtins.Statement{Codec: datum.NewCodec(r.Codec.Style(), nil), Now: r.Now, Memory: r.Memory, WorkMem: r.WorkMem}
	own.Codec.Now, own.Codec.Room = func() time.Time { return own.Now }, r.Codec.Room
	own.Ledger.Account = r.Ledger.Account
	w := &workerFilter{cond: ownCopy(cond, r), f: frame{run: own}}
	walk(cond, func(e expr) bool {
		if c, ok := e.(*column); ok && c.t == datum.JSONBOID && !slices.Contains(w.documents, c.index) {
			w.documents = append(w.documents, c.index)
		}
		return true
	})
	return w
}

func (w *workerFilter) Passing(ctx context.Context, rows [][]Value) ([][]Value, error) {
	w.f.run.Ctx = ctx
	passed, err := passing(w.cond, &w.f, rows)
	if err != nil { // a detached computation may still use the rows
		return nil, err
	}
	// Drop the parsed trees, which are many times larger than the texts that a part has room for.
	for _, column := range w.documents {
		for _, row := range rows {
			row[column].DropTree()
		}
	}
	return passed, nil
}

func (w *workerFilter) Close() { w.f.run.Ledger.Close() }
