package rig

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// mountMemory mounts a file system in memory.
func mountMemory(dir string, size int64) error {
	return unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%d", size))
}

// A device is a loop device over memory, with ext4 on it. It disappears when it is closed and
// unmounted.
type device struct {
	loop *os.File
}

// newDevice makes a device and its file system. It needs root, loop devices and
// mkfs.ext4.
func newDevice(size int64) (_ *device, err error) {
	fd, err := unix.MemfdCreate("disk", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("memfd_create: %w", err)
	}
	memory := os.NewFile(uintptr(fd), "disk")
	defer memory.Close() // the loop device keeps the memory alive
	if err := memory.Truncate(size); err != nil {
		return nil, err
	}
	loop, err := attachLoop(memory)
	if err != nil {
		return nil, err
	}
	if out, err := exec.Command("mkfs.ext4", "-q", "-m", "0", loop.Name()).CombinedOutput(); err != nil {
		return nil, errors.Join(fmt.Errorf("mkfs.ext4: %w: %s", err, out), loop.Close())
	}
	return &device{loop}, nil
}

// attachLoop makes a loop device over a file.
func attachLoop(file *os.File) (*os.File, error) {
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer control.Close()
	for {
		number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, fmt.Errorf("find a free loop device: %w", err)
		}
		loop, err := os.OpenFile(fmt.Sprintf("/dev/loop%d", number), os.O_RDWR, 0)
		if err != nil {
			return nil, err
		}
		err = unix.IoctlLoopConfigure(int(loop.Fd()), &unix.LoopConfig{
			Fd: uint32(file.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR},
		})
		if err == nil {
			return loop, nil
		}
		loop.Close()
		if !errors.Is(err, unix.EBUSY) { // EBUSY means that another process has taken the device first, so try the next one
			return nil, fmt.Errorf("configure %s: %w", loop.Name(), err)
		}
	}
}

// mount mounts the device. The kernel then commits metadata by itself only every five minutes,
// so that unsynced data does not reach the device by chance.
func (d *device) mount(dir string) error {
	return unix.Mount(d.loop.Name(), dir, "ext4", 0, "commit=300")
}

const (
	shutdown       = 0x8004587d // EXT4_IOC_SHUTDOWN
	withoutFlushes = 2          // EXT4_GOING_FLAGS_NOLOGFLUSH
)

// cutPower mounts the device again as after a power failure. Data that was only in the page
// cache or in the journal's memory is lost. No process may have a file open.
func (d *device) cutPower(dir string) error {
	root, err := os.Open(dir)
	if err != nil {
		return err
	}
	err = unix.IoctlSetPointerInt(int(root.Fd()), shutdown, withoutFlushes)
	if err := errors.Join(err, root.Close()); err != nil {
		return fmt.Errorf("shut down the file system: %w", err)
	}
	if err := unix.Unmount(dir, 0); err != nil {
		return fmt.Errorf("unmount: %w", err)
	}
	return d.mount(dir)
}

func (d *device) Close() error { return d.loop.Close() }

// syncAll makes everything durable on the file system of a directory.
func syncAll(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(f.Fd())), f.Close())
}

func unmount(dir string) error { return unix.Unmount(dir, unix.MNT_DETACH) }

// availableIn returns the free bytes of a directory's file system.
func availableIn(dir string) (int64, error) {
	var fs unix.Statfs_t
	err := unix.Statfs(dir, &fs)
	return int64(fs.Bavail) * int64(fs.Bsize), err
}

// allocate makes a file longer by n bytes that use space on the disk.
func allocate(f *os.File, n int64) error {
	end, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	return unix.Fallocate(int(f.Fd()), 0, end, n)
}

// marker is the variable that tells this program that it has its own mounts.
const marker = "RIG_OWNS_MOUNTS"

// OwnMounts restarts this program in its own mount namespace, unless it is already in one. The program's disks then
// disappear when it ends, however it ends.
func OwnMounts() error {
	if os.Geteuid() != 0 || os.Getenv(marker) != "" {
		return nil
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	runtime.LockOSThread() // a namespace belongs to a thread
	defer runtime.UnlockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return nil // this happens in a container without privileges, where nothing can be mounted anyway
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make the mounts private: %w", err)
	}
	return syscall.Exec(program, os.Args, append(os.Environ(), marker+"=1"))
}

// ShowMemoryLimit makes the processes that this program starts from now on see a container with the given memory
// limit. Nothing enforces the limit, so compare it with the PeakMemory of those processes. ShowMemoryLimit needs
// OwnMounts, which hides the change from other programs.
func ShowMemoryLimit(bytes int64) error {
	const groups = "/sys/fs/cgroup"
	if os.Getenv(marker) == "" {
		return errors.New("a memory limit needs a mount namespace, and so root")
	}
	if err := mountMemory(groups, 1<<20); err != nil {
		return err
	}
	limit := fmt.Appendln(nil, bytes)
	return errors.Join(os.WriteFile(groups+"/memory.max", limit, 0o644),
		os.Mkdir(groups+"/memory", 0o755), os.WriteFile(groups+"/memory/memory.limit_in_bytes", limit, 0o644))
}
