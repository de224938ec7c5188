package instance

import "syscall"

// childAttributes keeps the terminal's Ctrl-C from a child, and makes it end with this process.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGQUIT}
}
