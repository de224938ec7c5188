package lead

import (
	"bytes"
	"encoding/gob"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// guardCrew runs the jobs of a Crew until the channel orders is closed. If a job is still running then, guardCrew kills
// all descendants. Otherwise it spares the daemons that finished jobs have started, such as a sendmail that delivers in
// the background.
func guardCrew(orders <-chan order, reports *gob.Encoder) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // the reader of the standard error may go away
	exits, finished := make(chan os.Signal, 1), make(chan report)
	signal.Notify(exits, syscall.SIGCHLD)
	byJob, byPID := map[int]*runningJob{}, map[int]*runningJob{}
	for {
		select {
		case o, ok := <-orders:
			switch {
			case !ok:
				destroyJobs(byJob)
				return
			case o.Argv != nil:
				j, err := startJob(o)
				if err != nil {
					_ = reports.Encode(notStarted(o, err))
					continue
				}
				byJob[o.Job], byPID[j.pid] = j, j
				go func() { finished <- report{Job: o.Job, Outcome: j.await()} }()
			case byJob[o.Job] != nil:
				byJob[o.Job].expiry.Reset(o.After)
			}
		case <-exits:
			reapJobs(byPID)
		case r := <-finished:
			delete(byJob, r.Job)
			_ = reports.Encode(r)
		}
	}
}

// reapJobs collects the children that have exited, including adopted ones.
func reapJobs(byPID map[int]*runningJob) {
	for {
		var status syscall.WaitStatus
		pid, _ := syscall.Wait4(-1, &status, syscall.WNOHANG, nil) // fails if there are no children
		if pid <= 0 {
			return
		}
		if j := byPID[pid]; j != nil {
			j.exited <- status
			delete(byPID, pid)
		}
	}
}

func destroyJobs(jobs map[int]*runningJob) {
	for _, j := range jobs {
		_ = syscall.Kill(-j.pid, syscall.SIGKILL) // the group may be gone
	}
	if len(jobs) > 0 {
		newFamily(os.Getpid()).destroy(reap(0, nil))
	}
}

// runningJob is a command of a Crew.
type runningJob struct {
	cmd      *exec.Cmd
	pid      int          // also its process group and its session
	sessions map[int]bool // the job's own session, and those in which its descendants were seen
	expiry   *time.Timer
	exited   chan syscall.WaitStatus
	said     lastWords
}

// killAfter is the time between SIGTERM and SIGKILL for a job.
const killAfter = 2 * time.Second

func startJob(o order) (*runningJob, error) {
	cmd := exec.Command(o.Argv[0], o.Argv[1:]...)
	j := &runningJob{cmd: cmd, expiry: time.NewTimer(o.After), exited: make(chan syscall.WaitStatus, 1)}
	cmd.Env, cmd.WaitDelay = append(os.Environ(), o.Env...), killAfter
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(o.Input), os.Stdout, io.MultiWriter(&j.said, os.Stderr)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	dieWithParent(cmd.SysProcAttr)
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	j.pid, j.sessions = cmd.Process.Pid, map[int]bool{cmd.Process.Pid: true}
	return j, nil
}

// await waits for the command to end. It then kills the rest of the command's process group, which would otherwise
// overlap with the next job.
func (j *runningJob) await() (o Outcome) {
	select {
	case o.Status = <-j.exited:
	case <-j.expiry.C:
		o.Stopped = true
		j.signal(syscall.SIGTERM)
		defer j.signal(syscall.SIGKILL)
		select {
		case o.Status = <-j.exited:
		case <-time.After(killAfter):
			j.signal(syscall.SIGKILL)
			o.Status = <-j.exited
		}
	}
	_ = j.cmd.Wait() // only for its pipes: reapJobs has taken the status
	_ = j.cmd.Process.Release()
	_ = syscall.Kill(-j.pid, syscall.SIGKILL)
	o.LastWords = j.said
	return o
}

// signal sends a signal to the job's processes, including those that have left the command's process group (timeout(1),
// for example, leaves it). Once the guard has adopted such a process, only its session tells which job it belongs to.
func (j *runningJob) signal(s syscall.Signal) {
	for _, p := range descendants(j.pid, nil) {
		if session, err := unix.Getsid(p.pid); err == nil {
			j.sessions[session] = true
		}
	}
	_ = syscall.Kill(-j.pid, s)
	for _, p := range descendants(os.Getpid(), nil) {
		if session, _ := unix.Getsid(p.pid); j.sessions[session] && p.group != j.pid {
			_ = syscall.Kill(p.pid, s)
		}
	}
}

// lastWords keeps the end of what is written to it.
type lastWords []byte

// lastWordsBytes is how much of a job's standard error is kept. The cluster keeps 1024 bytes of an error, and the exit
// code needs room too.
const lastWordsBytes = 900

func (w *lastWords) Write(p []byte) (int, error) {
	all := append(*w, p...)
	*w = all[max(0, len(all)-lastWordsBytes):]
	return len(p), nil
}
