//go:build !linux || !cgo

package iothread

import "errors"

type thread struct{}

func startThread() (*thread, error) { return nil, errors.ErrUnsupported }

func (*thread) writeAndSync(uintptr, []byte, int64) (int, error) { return 0, errors.ErrUnsupported }

func (*thread) stop() error { return nil }
