package load

import (
	"cmp"
	"context"
	"io"
	"sync"

	"github.com/walle-log/walle/cmd/walle/load/table"
)

// A batch is one transaction, which the cluster limits to 65,536 entries and 16 MiB. A longer line is a batch of
// its own.
const (
	batchLines = 1 << 16
	batchBytes = 4 << 20
)

// batchSize returns how many rows a batch may have. The rows' default values also count towards the batch's size
// limit.
func batchSize(columns []table.Column) int {
	added := 1
	for _, c := range columns {
		added += len(c.Default) + 8
	}
	return min(max(2*batchBytes/added, 1), batchLines)
}

// feed reads one batch ahead of the appends. Its consumer gets all lines that are available, so that slow input does
// not wait for a full batch.
type feed struct {
	maxLines int      // the most lines in a batch
	taken    [][]byte // lines that peek has taken and that are not yet discarded; the consumer owns them

	mu      sync.Mutex // guards what follows
	changed *sync.Cond
	next    [][]byte
	text    []byte // backing memory for next, allocated for many lines at a time
	bytes   int    // of next
	err     error  // io.EOF if there are no more lines
	stopped bool   // the consumer needs no more lines
}

// startFeed runs read in the background, until it ends or stop is called. Nothing waits for that goroutine, because a
// read from a terminal or an empty pipe cannot be interrupted, and ends with the process.
func startFeed(maxLines int, read func(yield func(line []byte) bool) error) *feed {
	f := &feed{maxLines: maxLines}
	f.changed = sync.NewCond(&f.mu)
	go func() {
		err := read(f.add)
		f.update(func() { f.err = cmp.Or(err, io.EOF) })
	}()
	return f
}

func (f *feed) stop() { f.update(func() { f.stopped = true }) }

func (f *feed) update(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
	f.changed.Broadcast()
}

// add adds a copy of a line, once the batch has room for it. It returns false if the consumer needs no more lines.
func (f *feed) add(line []byte) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for !f.stopped && (len(f.next) == f.maxLines || len(f.next) > 0 && f.bytes+len(line) > batchBytes) {
		f.changed.Wait()
	}
	if len(line) >= cap(f.text) { // an empty line must not be nil, which pgx sends as null
		f.text = make([]byte, 0, max(len(line), 32<<10))
	}
	f.next, f.text = append(f.next, append(f.text, line...)), f.text[len(line):len(line)]
	f.bytes += len(line)
	if len(f.next) == 1 {
		f.changed.Broadcast()
	}
	return !f.stopped
}

// peek waits for at least n lines, and returns them without removing them. For n = 1 it returns as many lines as fit
// into one batch. If the input ends with fewer than n lines, peek returns io.EOF or the error that ended the input.
func (f *feed) peek(ctx context.Context, n int) ([][]byte, error) {
	defer context.AfterFunc(ctx, func() { f.update(func() {}) })()
	f.mu.Lock()
	defer f.mu.Unlock()
	for ctx.Err() == nil {
		switch {
		case len(f.taken) >= n && n > 1:
			return f.taken[:n], nil
		case len(f.taken) >= n:
			return f.firstBatch(), nil
		case len(f.next) > 0:
			f.taken, f.next, f.bytes = append(f.taken, f.next...), f.next[:0], 0
			f.changed.Broadcast()
		case f.err != nil:
			return nil, f.err
		default:
			f.changed.Wait()
		}
	}
	return nil, ctx.Err()
}

func (f *feed) firstBatch() [][]byte {
	bytes := 0
	for i, line := range f.taken {
		bytes += len(line)
		if i == f.maxLines || i > 0 && bytes > batchBytes {
			return f.taken[:i]
		}
	}
	return f.taken
}

// discard removes the first n lines, which peek has returned.
func (f *feed) discard(n int) { f.taken = f.taken[n:] }

// idle reports whether the next peek may have to wait for the input.
func (f *feed) idle() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.taken) == 0 && len(f.next) == 0
}
