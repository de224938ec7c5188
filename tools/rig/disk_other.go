//go:build !linux

package rig

import (
	"errors"
	"os"
)

var errNeedsLinux = errors.New("this needs Linux")

func mountMemory(string, int64) error { return errNeedsLinux }
func syncAll(string) error            { return errNeedsLinux }
func unmount(string) error            { return nil }

// device exists only on Linux.
type device struct{}

func newDevice(int64) (*device, error) { return nil, errNeedsLinux }
func (*device) mount(string) error     { return nil }
func (*device) cutPower(string) error  { return nil }
func (*device) Close() error           { return nil }

func availableIn(string) (int64, error) { return 0, errNeedsLinux }
func allocate(*os.File, int64) error    { return errNeedsLinux }

func OwnMounts() error { return nil }

func ShowMemoryLimit(int64) error { return errNeedsLinux }
