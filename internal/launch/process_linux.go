package launch

import (
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// leash makes a child end with this process, and keeps the terminal's Ctrl-C from it.
func leash(cmd *exec.Cmd) {
	var attr syscall.SysProcAttr
	if cmd.SysProcAttr != nil {
		attr = *cmd.SysProcAttr
	}
	attr.Pdeathsig, attr.Setpgid = syscall.SIGKILL, true
	cmd.SysProcAttr = &attr
}

// awaitStopped waits until all threads of a child have stopped, or it has ended. It leaves the child to cmd.Wait.
func awaitStopped(pid int) {
	for unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil) == unix.EINTR {
	}
}
