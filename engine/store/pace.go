package store

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// pace spreads flushes and compactions over time, since appends need the processors and the disk.
type pace struct {
	hurryAt int64 // a flush stops pausing once filled reaches this value

	total   atomic.Int64 // bytes applied since the start
	filled  atomic.Int64 // bytes applied since the last flush began
	applied atomic.Int64 // when the last batch was applied, in Unix nanoseconds
	outputs atomic.Int64 // files that compactions are writing
	urgent  atomic.Bool  // writes will soon have to wait for the checkpoint, which may need several flushes

	rangeDeletions atomic.Int64 // in the newest memtable: see maxRangeDeletions
}

// A pause is a multiple of the time that the work has run since the last one.
const (
	noPause    = 0
	shortPause = 1
	longPause  = 5
	// firstFlushPause is the pause of a flush while the next memtable is still empty.
	firstFlushPause = 20

	// minRun is how long the work goes on between two pauses.
	minRun = 2 * time.Millisecond
	// maxPause limits a pause, so that the work makes progress on a busy machine.
	maxPause = 40 * time.Millisecond
	// idleAfter is the time without a batch after which background work stops making way for appends. A caller that
	// waits for a flush may block new batches, so that flush soon runs at full speed too.
	idleAfter = 20 * time.Millisecond
)

func (p *pace) batchApplied(bytes int) {
	p.total.Add(int64(bytes))
	p.filled.Add(int64(bytes))
	p.applied.Store(time.Now().UnixNano())
}

func (p *pace) flushBegins() {
	p.filled.Store(0)
	p.rangeDeletions.Store(0)
}

func (p *pace) idle() bool { return time.Since(time.Unix(0, p.applied.Load())) > idleAfter }

// flushPause returns the pause for a flush. The pause gets shorter as the next memtable fills. So at any rate of
// appends, a flush spreads over most of the available time, and still ends before the next checkpoint is due.
func (p *pace) flushPause() int {
	if p.idle() || p.urgent.Load() {
		return noPause
	}
	return int(firstFlushPause * max(0, p.hurryAt-p.filled.Load()) / p.hurryAt)
}

// compactionPause returns the pause for a compaction that writes the named file.
func (p *pace) compactionPause(name string) int {
	switch {
	case p.outputs.Load() > 1: // Pebble starts a second compaction if the first has fallen behind
		return noPause
	case p.idle() || strings.HasSuffix(name, blobSuffix): // a rewrite frees space, and has to keep up with trims
		return shortPause
	}
	return longPause
}

// pacedFS makes the pauses while flushes and compactions write their files.
type pacedFS struct {
	vfs.FS
	pace *pace
}

func (fs pacedFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := fs.FS.Create(name, c)
	switch {
	case err != nil:
		return nil, err
	case c == flushOutput:
		return &pacedFile{File: file, pause: fs.pace.flushPause, since: time.Now()}, nil
	case c == compactionOutput:
		fs.pace.outputs.Add(1)
		pause := func() int { return fs.pace.compactionPause(name) }
		return &pacedFile{File: file, pause: pause, since: time.Now(), open: &fs.pace.outputs}, nil
	}
	return file, nil
}

func (fs pacedFS) Unwrap() vfs.FS { return fs.FS }

// pacedFile is a file that Pebble writes with Write only.
type pacedFile struct {
	vfs.File
	pause func() int
	since time.Time     // when the last pause ended
	open  *atomic.Int64 // counts this file; may be nil
}

func (f *pacedFile) Write(p []byte) (int, error) {
	if ran := time.Since(f.since); ran > minRun {
		time.Sleep(min(time.Duration(f.pause())*ran, maxPause))
		f.since = time.Now()
	}
	return f.File.Write(p)
}

func (f *pacedFile) Close() error {
	if f.open != nil {
		f.open.Add(-1)
	}
	return f.File.Close()
}
