package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/seaweedfs"
)

// A node is one walle process and its supervisor, which starts it again after it has ended.
type node struct {
	number int
	name   string
	walle  string // the binary
	sql    string // address
	http   string // address
	log    string // file
	disk   *disk
	onHost func(func() error) error // calls a function in the network namespace of its host

	// Only the operator uses these, and it does one thing at a time.
	peer       string   // address
	advertises bool     // it listens on all addresses of its host, and has --advertise
	joins      bool     // it has --join, and not --cluster
	seeds      []string // that flag, as it was last written

	restores atomic.Int64 // how often its data was replaced
	refusals atomic.Int64 // how often it has ended as an outcast, or because of damage

	supervisor sync.WaitGroup

	mu      sync.Mutex // guards what follows
	changed chan struct{}
	process *launch.Process // nil while it is down
	holds   int             // number of faults that keep it down
	freezes int             // number of faults that keep it stopped
	expect  int             // number of signals sent that may end the process
	args    []string        // of its next start
	outcast bool            // the cluster has to refuse it, so it may end with exit code 1
	vacant  bool            // the machine is not in the cluster, and stays down
	damaged bool            // its files are, so it may end with exit code 1 or 3
	retired bool            // it must not start again
	exits   []exit
}

// An exit describes one end of the process.
type exit struct {
	how     string // "code 3", "signal: killed" or "refused"
	why     string // the end of the node's log, if it should not have ended
	strange bool
}

// restartAfter is how long the supervisor waits before it starts a node again that has ended
// without a fault that keeps it down.
const restartAfter = 300 * time.Millisecond

// supervise starts the node, and starts it again whenever it has ended and no fault keeps it
// down, until retire.
func (n *node) supervise() {
	n.supervisor.Go(func() {
		for {
			p, err := n.start()
			switch {
			case err != nil:
				n.ended(exit{how: "start", why: err.Error(), strange: true})
			case p == nil:
				return
			default:
				n.ended(n.judge(p.Wait()))
			}
		}
	})
}

// start starts the process as soon as no fault keeps the node down. It returns nil if the node
// is retired.
func (n *node) start() (*launch.Process, error) {
	out, err := os.OpenFile(n.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.awaitLocked(func() bool { return n.holds == 0 && !n.vacant || n.retired })
	if n.retired {
		return nil, nil
	}
	fmt.Fprintf(out, "nemesis: %s: walle %s\n", time.Now().Format(time.StampMilli), strings.Join(n.args, " "))
	cmd := exec.Command(n.walle, n.args...)
	cmd.Env = append(os.Environ(), seaweedfs.Env()...)
	err = n.onHost(func() (err error) {
		n.process, err = launch.Start(cmd, n.log)
		return err
	})
	return n.process, err
}

// awaitLocked waits until ready returns true. It unlocks mu while it waits.
func (n *node) awaitLocked(ready func() bool) {
	for !ready() {
		changed := n.changed
		n.mu.Unlock()
		<-changed
		n.mu.Lock()
	}
}

// judge describes how the process ended, and whether it should have.
func (n *node) judge(err error) exit {
	n.mu.Lock()
	defer n.mu.Unlock()
	how := "code 0"
	var failed *exec.ExitError
	if errors.As(err, &failed) {
		how = fmt.Sprintf("code %d", failed.ExitCode())
		if !failed.Exited() {
			how = failed.String()
		}
	}
	e := exit{how: how}
	broken := n.damaged && (how == "code 1" || how == "code 3") && !n.disk.wasFull()
	refused, panicked := broken || n.outcast && how == "code 1", how == "code 2"
	if refused {
		n.refusals.Add(1)
		e.how = "refused"
	}
	if panicked || n.expect == 0 && !refused && !n.disk.wasFull() {
		e.strange, e.why = true, launch.Tail(n.log)
	}
	return e
}

func (n *node) ended(e exit) {
	n.mu.Lock()
	n.process, n.expect = nil, 0
	n.exits = append(n.exits, e)
	n.announceLocked()
	free := n.holds == 0 && !n.retired
	n.mu.Unlock()
	if free {
		time.Sleep(restartAfter)
	}
}

func (n *node) announceLocked() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// signal sends a signal to the process, if it runs.
func (n *node) signal(s syscall.Signal) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.signalLocked(s)
}

func (n *node) signalLocked(s syscall.Signal) {
	if n.process == nil {
		return
	}
	if s == syscall.SIGKILL || s == syscall.SIGTERM {
		n.expect++
	}
	_ = n.process.Signal(s) // it may have ended just now; the supervisor notices that
}

// down ends the process with a signal, and keeps it down until up is called.
func (n *node) down(s syscall.Signal) (up func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.holds++
	n.signalLocked(s)
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.holds--
		n.announceLocked()
	}
}

// off is like down with SIGKILL, but returns only when the process has ended.
func (n *node) off() (up func()) {
	up = n.down(syscall.SIGKILL)
	n.awaitEnd()
	return up
}

// freeze stops the process with SIGSTOP until thaw. If it is killed, it stays down until then.
func (n *node) freeze() (thaw func()) {
	n.mu.Lock()
	n.holds++
	n.freezes++
	n.signalLocked(syscall.SIGSTOP)
	n.mu.Unlock()
	for running(n.pid()) {
		time.Sleep(time.Millisecond)
	}
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.holds--
		n.freezes--
		if n.freezes == 0 {
			n.signalLocked(syscall.SIGCONT)
		}
		n.announceLocked()
	}
}

// running reports whether Linux knows a process, and has not stopped it.
func running(pid int) bool {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	return err == nil && !strings.Contains(string(status), "State:\tT")
}

// restore replaces the data of the node, which must be off, by that of another disk, or by nothing
// if that is nil.
func (n *node) restore(from *disk) error {
	n.restores.Add(1)
	return n.disk.restore(from)
}

func (n *node) setArgs(args []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.args = args
}

func (n *node) setOutcast(outcast bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.outcast = outcast
}

// setVacant kills the node and keeps it down, or lets it start as a new one.
func (n *node) setVacant(vacant bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.vacant = vacant
	if vacant {
		n.signalLocked(syscall.SIGKILL)
	} else {
		n.outcast = false
	}
	n.announceLocked()
}

func (n *node) isMember() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.vacant
}

func (n *node) setDamaged(damaged bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.damaged = damaged
}

func (n *node) isOutcast() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.outcast
}

// awaitEnd waits until no process of the node is running.
func (n *node) awaitEnd() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.awaitLocked(func() bool { return n.process == nil })
}

// retire kills the node for good.
func (n *node) retire() {
	n.mu.Lock()
	n.retired = true
	n.signalLocked(syscall.SIGKILL)
	n.announceLocked()
	n.mu.Unlock()
	n.supervisor.Wait()
}

// pid is the id of the process, or 0.
func (n *node) pid() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process == nil {
		return 0
	}
	return n.process.PID()
}

// takeExits returns the exits since the last call.
func (n *node) takeExits() []exit {
	n.mu.Lock()
	defer n.mu.Unlock()
	exits := n.exits
	n.exits = nil
	return exits
}
