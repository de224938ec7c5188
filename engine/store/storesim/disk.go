package storesim

import (
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/walle-log/walle/engine/store/journal"
	"github.com/walle-log/walle/engine/store/storetest"
)

// disk is a file system in memory that can be made to fail.
type disk struct {
	mem *vfs.MemFS
	vfs.FS

	mu     sync.Mutex // guards the fields below, since Pebble's goroutines use the disk too
	fails  fault      // selects the operation that fails next; nil if none
	struck bool       // fails has selected an operation, which failed
	dead   bool       // all changes fail
	fatal  error      // the error that the store reported
}

// fault reports whether an operation is to fail.
type fault func(errorfs.Op) bool

func newDisk(mem *vfs.MemFS) *disk {
	d := &disk{mem: mem}
	d.FS = storetest.Inject(mem, d.inject)
	return d
}

// inject is called before every operation; an error makes the operation fail.
func (d *disk) inject(op errorfs.Op) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dead && isChange(op) {
		return errorfs.ErrInjected
	}
	if d.fails != nil && d.fails(op) {
		d.fails, d.struck = nil, true // it fails once, and then works again
		return errorfs.ErrInjected
	}
	return nil
}

// fail injects a failure into the next operation that f selects.
func (d *disk) fail(f fault) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fails, d.struck = f, false
}

// disarm withdraws the fault, and reports whether it has struck. It does both in one step, since a compaction could
// otherwise meet the fault in between.
func (d *disk) disarm() (struck bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fails = nil
	return d.struck
}

// die makes all changes fail from now on.
func (d *disk) die() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fails, d.dead = nil, true
}

// onFatal is the store's OnFatal.
func (d *disk) onFatal(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fatal = err
}

// failure returns the error that the store reported; nil while it works.
func (d *disk) failure() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fatal
}

// hit reports whether the selected operation has failed.
func (d *disk) hit() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.struck
}

func isLog(op errorfs.Op) bool {
	return strings.HasSuffix(op.Path, journal.Suffix)
}

func isTable(op errorfs.Op) bool    { return storetest.IsDataFile(op.Path) }
func isManifest(op errorfs.Op) bool { return strings.Contains(op.Path, "MANIFEST-") }

func isSync(op errorfs.Op) bool {
	return op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData
}

// isChange reports whether op changes the disk. Closing a file does not.
func isChange(op errorfs.Op) bool {
	switch op.Kind {
	case errorfs.OpFileClose, errorfs.OpLock, errorfs.OpFilePreallocate, errorfs.OpFileSyncTo:
		return false
	}
	return op.Kind.ReadOrWrite() == errorfs.OpIsWrite
}

// changeThatMatters reports whether a failure of op stops a store.
func changeThatMatters(op errorfs.Op) bool {
	return isChange(op) && op.Kind != errorfs.OpRemove && op.Kind != errorfs.OpRemoveAll
}
