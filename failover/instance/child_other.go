//go:build !linux

package instance

import "syscall"

// childAttributes keeps the terminal's Ctrl-C from a child.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
