package rig

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// A Medium is the kind of a disk. Each kind can do everything that the ones before it can.
type Medium int

const (
	PlainDirectory Medium = iota
	MemoryDisk            // a file system in memory with a fixed size: it can be filled
	BlockDevice           // a file system on a device: its power can be cut
)

// A Disk holds the data of one node.
type Disk struct {
	dir    string
	empty  int64 // the bytes that were free when it was new
	Medium Medium
	device *device // nil unless it is a BlockDevice

	Restores atomic.Int64 // how often its data was replaced

	mu    sync.Mutex // guards what follows
	fills int        // number of faults that keep it full
	freed time.Time  // when it was last full; zero if never

	// These two fields are like the fields fills and freed, but for FillUpTo.
	partialFills int
	partlyFreed  time.Time
}

// NewDisk makes a disk of the best medium that this machine has, or a plain directory if size is 0.
func (s *Site) NewDisk(name string, size int64) (d *Disk, err error) {
	media := []Medium{BlockDevice, MemoryDisk, PlainDirectory}
	if size == 0 {
		media = []Medium{PlainDirectory}
	}
	for _, m := range media {
		if d, err = newDisk(s.Path(name), size, m); err == nil {
			s.OnClose(d.Close)
			break
		}
	}
	return d, err
}

func newDisk(dir string, size int64, m Medium) (*Disk, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	d := &Disk{dir: dir, Medium: m}
	var err error
	switch m {
	case MemoryDisk:
		err = mountMemory(dir, size)
	case BlockDevice:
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
	d.empty, _ = availableIn(dir) // if this fails, PercentUsed fails too
	return d, os.MkdirAll(d.Data(), 0o755)
}

// Data returns the node's data directory.
func (d *Disk) Data() string { return filepath.Join(d.dir, "data") }

func (d *Disk) filler() string { return filepath.Join(d.dir, "filler") }

// Fill uses all free space of the disk until free is called.
func (d *Disk) Fill() (free func(), err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f, err := os.OpenFile(d.filler(), os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	const block = 1 << 10 // the smallest piece; with smaller ones, refilling what the node frees would take minutes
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

func (d *Disk) free() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fills--
	if d.fills == 0 {
		d.removeLocked(d.filler())
		d.freed = time.Now()
	}
}

func (d *Disk) removeLocked(filler string) {
	_ = os.Remove(filler) // if that fails, the disk stays full, and the run shows it
	if dir, err := os.Open(d.dir); err == nil {
		_ = dir.Sync() // otherwise the next power failure would bring the file back
		dir.Close()
	}
}

// FillUpTo fills the disk until only the given number of bytes is free. Call free to release the space, even after an
// error. A node may exit because of Fill, but an exit during FillUpTo counts as a failure.
func (d *Disk) FillUpTo(left int64) (free func(), err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	available, err := availableIn(d.dir)
	if err != nil || available <= left {
		return func() {}, err
	}
	f, err := os.CreateTemp(d.dir, "neighbor")
	if err != nil {
		return func() {}, err
	}
	d.partialFills++
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.removeLocked(f.Name())
		d.partialFills--
		d.partlyFreed = time.Now()
	}, errors.Join(allocate(f, available-left), f.Close())
}

// Available returns how many bytes of the disk are free.
func (d *Disk) Available() (int64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return availableIn(d.dir)
}

// PercentUsed returns how full the disk is.
func (d *Disk) PercentUsed() (int64, error) {
	free, err := d.Available()
	return 100 - 100*free/max(d.empty, 1), err
}

// WasFilled reports whether Fill or FillUpTo is in effect, or ended so recently that a client may still get an error
// from it.
func (d *Disk) WasFilled() bool {
	const recently = 15 * time.Second
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fills+d.partialFills > 0 || min(time.Since(d.freed), time.Since(d.partlyFreed)) < recently
}

// WasFull reports whether Fill is in effect, or ended a moment ago.
func (d *Disk) WasFull() bool {
	const justNow = 5 * time.Second // a process that saw it full may take a while to end
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fills > 0 || !d.freed.IsZero() && time.Since(d.freed) < justNow
}

// CutPower drops everything that was not synced. The node must be down.
func (d *Disk) CutPower() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.device.cutPower(d.dir)
}

// Close unmounts a disk in memory. Its data is lost.
func (d *Disk) Close() error {
	if d.Medium == PlainDirectory {
		return nil
	}
	err := unmount(d.dir)
	if d.device != nil {
		err = errors.Join(err, d.device.Close())
	}
	return err
}

// CopyTo copies the data to a directory. The node must be down or stopped.
func (d *Disk) CopyTo(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return os.CopyFS(dir, os.DirFS(d.Data()))
}

// Restore replaces the disk's data with the data of another disk. If the argument is nil, it only deletes the data.
// The node must be down.
func (d *Disk) Restore(from *Disk) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.Restores.Add(1)
	if err := os.RemoveAll(d.Data()); err != nil {
		return err
	}
	if from != nil {
		if err := os.CopyFS(d.Data(), os.DirFS(from.Data())); err != nil {
			return err
		}
	}
	if d.Medium != BlockDevice {
		return nil
	}
	return syncAll(d.dir) // otherwise the next power failure would bring the old data back
}

// Edit calls f with the data directory, which stays mounted meanwhile.
func (d *Disk) Edit(f func(data string) error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return f(d.Data())
}
