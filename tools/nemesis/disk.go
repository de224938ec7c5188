package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"
)

// A medium is the kind of a disk. Each kind can do everything that the ones before it can.
type medium int

const (
	plainDirectory medium = iota
	memoryDisk            // a file system in memory with a fixed size: it can be filled
	blockDevice           // a file system on a device: its power can be cut
)

// A disk holds the data of one node.
type disk struct {
	dir    string
	medium medium
	device *device // of a blockDevice

	mu    sync.Mutex // guards what follows
	fills int        // number of faults that keep it full
	freed time.Time  // when it was last full; zero if never
}

// newDisks makes a disk in each directory, all of the best medium that this machine has. It
// reports by say what that leaves out.
func newDisks(dirs []string, size int64, say func(format string, args ...any)) ([]*disk, error) {
	if size == 0 {
		return makeDisks(dirs, size, plainDirectory)
	}
	disks, err := makeDisks(dirs, size, blockDevice)
	if err != nil {
		say("no power failures, which need loop devices and mkfs.ext4: %v", err)
		disks, err = makeDisks(dirs, size, memoryDisk)
	}
	if err != nil {
		say("no disks that can be filled: %v", err)
		disks, err = makeDisks(dirs, size, plainDirectory)
	}
	return disks, err
}

func makeDisks(dirs []string, size int64, m medium) ([]*disk, error) {
	var disks []*disk
	for _, dir := range dirs {
		d, err := newDisk(dir, size, m)
		if err != nil {
			for _, d := range disks {
				err = errors.Join(err, d.Close())
			}
			return nil, err
		}
		disks = append(disks, d)
	}
	return disks, nil
}

func newDisk(dir string, size int64, m medium) (*disk, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	d := &disk{dir: dir, medium: m}
	var err error
	switch m {
	case memoryDisk:
		err = mountMemory(dir, size)
	case blockDevice:
		if d.device, err = newDevice(size); err != nil {
			return nil, err
		}
		if err = d.device.mount(dir); err != nil {
			err = errors.Join(err, d.device.Close())
		}
	}
	if err != nil {
		return nil, fmt.Errorf("mount a disk of %d bytes: %w", size, err)
	}
	return d, os.MkdirAll(d.data(), 0o755)
}

func (d *disk) data() string   { return filepath.Join(d.dir, "data") }
func (d *disk) filler() string { return filepath.Join(d.dir, "filler") }

// fill uses all free space of the disk until free is called.
func (d *disk) fill() (free func(), err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f, err := os.OpenFile(d.filler(), os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	const block = 1 << 10 // in smaller pieces it would take minutes to fill what the node frees meanwhile
	for piece := int64(64 << 20); piece >= block; {
		switch err := allocate(f, piece); {
		case errors.Is(err, syscall.ENOSPC):
			piece /= 2
		case err != nil:
			return nil, err
		}
	}
	d.fills++
	return d.free, nil
}

func (d *disk) free() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fills--
	if d.fills == 0 {
		d.removeLocked(d.filler())
		d.freed = time.Now()
	}
}

func (d *disk) removeLocked(filler string) {
	_ = os.Remove(filler) // if that fails, the disk stays full, and the run shows it
	if dir, err := os.Open(d.dir); err == nil {
		_ = dir.Sync() // otherwise the next power failure would bring the file back
		dir.Close()
	}
}

// fillUpTo uses all but so many bytes of the disk until free is called, which is also needed after an error. Unlike fill,
// it is no excuse for a node to end.
func (d *disk) fillUpTo(left int64) (free func(), err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	path := filepath.Join(d.dir, "neighbor")
	free = func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.removeLocked(path)
	}
	available, err := availableIn(d.dir)
	if err != nil || available <= left {
		return free, err
	}
	f, err := os.Create(path)
	if err != nil {
		return free, err
	}
	return free, errors.Join(allocate(f, available-left), f.Close())
}

// available returns how many bytes of the disk are free.
func (d *disk) available() (int64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return availableIn(d.dir)
}

// wasFull reports whether the disk is full, or was a moment ago.
func (d *disk) wasFull() bool {
	const justNow = 5 * time.Second // a process that saw it full may take a while to end
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fills > 0 || !d.freed.IsZero() && time.Since(d.freed) < justNow
}

// cutPower drops everything that was not synced. The node must be down.
func (d *disk) cutPower() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.device.cutPower(d.dir)
}

// Close unmounts a disk in memory. Its data is lost.
func (d *disk) Close() error {
	if d.medium == plainDirectory {
		return nil
	}
	err := unmount(d.dir)
	if d.device != nil {
		err = errors.Join(err, d.device.Close())
	}
	return err
}

// copyTo copies the data to a directory. The node must be down or stopped.
func (d *disk) copyTo(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return os.CopyFS(dir, os.DirFS(d.data()))
}

// restore replaces the data by that of another disk, or by nothing if that is nil.
// The node must be down.
func (d *disk) restore(from *disk) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := os.RemoveAll(d.data()); err != nil {
		return err
	}
	if from != nil {
		if err := os.CopyFS(d.data(), os.DirFS(from.data())); err != nil {
			return err
		}
	}
	if d.medium != blockDevice {
		return nil
	}
	return syncAll(d.dir) // otherwise the next power failure would bring the old data back
}
