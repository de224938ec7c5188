package launch

import (
	"os/exec"
	"syscall"
)

// leash makes a child end with this process, and shields it from the terminal's Ctrl-C.
func leash(cmd *exec.Cmd) {
	var attr syscall.SysProcAttr
	if cmd.SysProcAttr != nil {
		attr = *cmd.SysProcAttr
	}
	attr.Pdeathsig, attr.Setpgid = syscall.SIGKILL, !attr.Setsid // a new session is a new group
	cmd.SysProcAttr = &attr
}

// awaitStopped waits until all threads of a child have stopped, or the child has ended. It does not reap the child,
// which is left to cmd.Wait.
func awaitStopped(pid int) {
	const byPID, states = 1, syscall.WSTOPPED | syscall.WEXITED | syscall.WNOWAIT
	for errno := syscall.EINTR; errno == syscall.EINTR; {
		_, _, errno = syscall.Syscall6(syscall.SYS_WAITID, byPID, uintptr(pid), 0, states, 0, 0)
	}
}
