//go:build !linux

package instance

import "syscall"

// childAttributes shields a child from the terminal's Ctrl-C.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
