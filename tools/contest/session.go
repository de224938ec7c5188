package contest

import (
	"syscall"

	"github.com/prometheus/procfs"
)

// PassTurn stops the processes of one session, and lets those of another continue.
func PassTurn(from, to int) error {
	all, err := procfs.AllProcs()
	if err != nil {
		return err
	}
	members := make(map[int][]int)
	for _, p := range all {
		if stat, err := p.Stat(); err == nil && stat.Session != 0 { // else it has ended, or belongs to the kernel
			members[stat.Session] = append(members[stat.Session], p.PID)
		}
	}
	signalAll(members[from], syscall.SIGSTOP)
	signalAll(members[to], syscall.SIGCONT)
	return nil
}

func signalAll(pids []int, signal syscall.Signal) {
	for _, pid := range pids {
		_ = syscall.Kill(pid, signal) // it may have ended
	}
}
