package sequencer

import (
	"context"
	"slices"
	"sync"

	"github.com/walle-log/walle/archive"
)

// fetchesAtOnce limits the look-ups that one sequencer has under way. Further ones wait.
const fetchesAtOnce = 64

// fetcher does the look-ups that need the archive, in background goroutines. A look-up that has begun goes on after
// its request has failed, so the client's next attempt finds the keys in the cache.
type fetcher struct {
	ctx     context.Context
	stop    context.CancelFunc
	wake    chan struct{} // the sequencer's wake channel
	slots   chan struct{} // one element for each look-up under way
	running sync.WaitGroup

	mu      sync.Mutex // guards results
	results []func()   // for the sequencer's goroutine to call
}

func newFetcher(q *sequencer) *fetcher {
	f := &fetcher{wake: q.wake, slots: make(chan struct{}, fetchesAtOnce)}
	f.ctx, f.stop = context.WithCancel(q.service.closing) // with q.ctx, a look-up would extend all timeouts (transfer.go)
	return f
}

// start calls the function read in the background. When read has returned, the sequencer's goroutine calls apply, and
// tells it whether read has succeeded.
func (f *fetcher) start(j *job, read func(context.Context) error, apply func(complete bool)) {
	d, in := j.delayed(), j.inlet
	d.fetching = true
	f.running.Go(func() {
		f.slots <- struct{}{}
		err := context.Canceled
		if !in.ended.Load() {
			err = read(archive.WithTraffic(f.ctx, &d.traffic))
		}
		<-f.slots
		f.mu.Lock()
		defer f.mu.Unlock()
		f.results = append(f.results, func() {
			d.fetching, d.failure = false, err
			apply(err == nil)
		})
		signal(f.wake)
	})
}

// collect applies the results that have arrived, and reports whether there were any.
func (f *fetcher) collect() bool {
	f.mu.Lock()
	results := f.results
	f.results = nil
	f.mu.Unlock()
	for _, apply := range results {
		apply()
	}
	return len(results) > 0
}

func (f *fetcher) close() {
	f.stop()
	f.running.Wait()
}

// fetchUnknown begins to look up the unknown values of j, for one key at a time.
//
// The result cannot be outdated when it arrives. Nothing is appended with a key while its record is unknown, and a record
// that has left the cache meanwhile is not used any more.
func (v *versions) fetchUnknown(j *job) {
	unknown := slices.IndexFunc(j.parsed, parsed.isUnknown)
	if j.delay.fetching || j.delay.failure != nil || unknown < 0 {
		return
	}
	k, rows := j.parsed[unknown].of, j.parsed
	log, horizon, list := k.log, k.cache.horizon, k.unknownValues(rows)
	var found map[string]latest
	v.fetcher.start(j, func(ctx context.Context) (err error) {
		found, err = log.findLatest(ctx, list, horizon, log.walkFar)
		return err
	}, func(complete bool) { k.learn(rows, found, complete) })
}
