package footprint

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/walle-log/walle/tools/rig"
)

// searchTime is well beyond every timeout of a read within a node.
const searchTime = 10 * time.Second

// workBehindHistory has a new dispatcher search for the next jobs of a key, among entries of that key which the consumer
// excludes. How many entries are too many depends on the machine, so they grow until a query for the same jobs is slow.
func workBehindHistory(tr *trial) {
	n, conn, job := tr.nodes[0], tr.sessions[0], "INSERT INTO @ (id, kind) VALUES ('%s', 'wanted')"
	tr.create(keyedStream, createWorkers)
	tr.must(on("t0", fmt.Sprintf(job, "first"), fmt.Sprintf(job, "first"))(tr.ctx, conn))
	running, err := receive(tr.ctx, conn, "t0", 1)
	tr.must(err)
	tr.begin()
	for entries, took := 0, time.Duration(0); took < searchTime; {
		tr.skip("first", tr.skipped)
		query := rig.Holds("SELECT array_agg(entry_id) = '{1,2,3}' FROM t0 WHERE id = 'first' AND kind = 'wanted'")
		tr.must(query(tr.ctx, conn)) // the first one may compete with compactions
		start := time.Now()
		slowly(n, func() { tr.must(query(tr.ctx, conn)) })
		entries, took = entries+tr.skipped, time.Since(start)
		tr.t.Logf("a query among %d entries takes %v", entries, took)
	}
	tr.must(on("t0", fmt.Sprintf(job, "second"))(tr.ctx, conn))
	tr.awaitJobs(1) // so the consumer has passed all entries
	tr.check()

	start, err := n.Stop()
	tr.must(err)
	start()
	tr.must(n.Await(tr.ctx, func(ctx context.Context) error { return n.Check(ctx, "/readyz?caught_up") }))
	tr.sessions[0] = tr.connect(0, nil)
	tr.begin()
	tr.must(on("t0", fmt.Sprintf(job, "third"))(tr.ctx, tr.sessions[0]))
	slowly(n, func() {
		tr.must(acknowledge(tr.ctx, tr.sessions[0], "t0", running))
		tr.awaitJobs(3) // two of the first key, and the new one
	})
}

// slowly calls f while a node runs for only a twentieth of the time. That stands for a history which is twenty times as long.
func slowly(n *rig.Node, f func()) {
	const slice = 10 * time.Millisecond
	ctx, stop := context.WithCancel(context.Background())
	var braking sync.WaitGroup
	defer braking.Wait()
	defer stop()
	braking.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(slice) {
			thaw := n.Freeze()
			time.Sleep(19 * slice)
			thaw()
		}
	})
	f()
}

// awaitJobs works off so many jobs of the first table.
func (tr *trial) awaitJobs(jobs int) {
	tr.t.Helper()
	tr.must(rig.Retry(tr.ctx, rig.Patience, func(ctx context.Context) error {
		receipts, err := receive(ctx, tr.sessions[0], "t0", jobs)
		if len(receipts) > 0 {
			jobs, err = jobs-len(receipts), acknowledge(ctx, tr.sessions[0], "t0", receipts)
		}
		if jobs > 0 {
			return errors.Join(fmt.Errorf("%d jobs are not delivered", jobs), err)
		}
		return err
	}))
}
