package instance

import "syscall"

// childAttributes shields a child from the terminal's Ctrl-C, and makes it end with this process.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGQUIT}
}
