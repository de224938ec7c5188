package store

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// damagedFiles lists the files of the database in which damage was found, until the salvager has replaced them.
type damagedFiles struct {
	due   atomic.Bool           // some table is due for replacement
	found atomic.Uint64         // how many files have been reported
	gone  atomic.Uint64         // how many reported tables have been replaced
	stays atomic.Pointer[error] // why a table could not be replaced; nil if all could
	mu    sync.Mutex            // guards below
	files map[string]*damagedFile
}

// damagedFile is a table or a blob file.
type damagedFile struct {
	path     string
	low      []byte // the lowest key of a table
	high     []byte // a key just above the table's highest key
	blob     blobID // 0 for a table
	due      bool
	failures int
	rest     int // how many more reports to ignore before the next try
}

// report records that a file is damaged. Every read of the file reports it again, and the result news is true only for
// the first report. If the file could not be replaced, report schedules another try at growing intervals, since the
// obstacle may be gone.
func (d *damagedFiles) report(file damagedFile) (news bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	name := fmt.Sprintf("%s %x", file.path, file.low)
	t := d.files[name]
	if news = t == nil; news {
		file.low, t = bytes.Clone(file.low), &file
		if d.files == nil {
			d.files = make(map[string]*damagedFile)
		}
		d.files[name] = t
		d.found.Add(1)
	}
	if t.rest > 0 {
		t.rest--
		return news
	}
	t.due = true
	d.due.Store(true)
	return news
}

// take returns the tables that are due for replacement. Tables of states come first, because the salvage of entries
// reads the states: see entryCopier. Blob files come last, because their salvage reads the keys in the tables.
func (d *damagedFiles) take() []*damagedFile {
	d.mu.Lock()
	defer d.mu.Unlock()
	var due []*damagedFile
	for _, t := range d.files {
		if t.due {
			due = append(due, t)
		}
	}
	d.due.Store(false)
	slices.SortFunc(due, func(a, b *damagedFile) int { return cmp.Or(cmp.Compare(a.blob, b.blob), bytes.Compare(a.low, b.low)) })
	return due
}

// done records that t was replaced, or why it could not be.
func (d *damagedFiles) done(t *damagedFile, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	t.due = false
	if err != nil {
		err = fmt.Errorf("the damaged file %s cannot be replaced: %w", t.path, err)
		d.stays.Store(&err)
		t.failures = min(t.failures+1, 16)
		t.rest = 1 << t.failures
		return
	}
	d.gone.Add(1)
	stays := false
	for name, other := range d.files {
		if other == t {
			delete(d.files, name)
		} else {
			stays = stays || other.failures > 0
		}
	}
	if !stays {
		d.stays.Store(nil)
	}
}
