package lead

import (
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"github.com/walle-log/walle/cmd/walle/internal/exit"
)

// guard is the handle with which the wrapper (the process walle lead or walle work) controls its guard process. The
// guard process runs the user's command, and kills it if the wrapper dies or freezes. Its code is in guard_process.go.
type guard struct {
	family    *family
	socket    *os.File
	orders    *gob.Encoder
	reports   chan report             // closed when the guard has exited
	ended     chan syscall.WaitStatus // gets the guard's own status
	childless <-chan struct{}         // closed when the wrapper has no children left
}

// order is a message to the guard. It tells the guard to kill the family (the command and its descendants) unless
// another order arrives within After. The first order also starts the command.
type order struct {
	After      time.Duration
	Argv, Env  []string
	Foreground bool // the command gets the terminal

	Job   int // the command of a Crew that the order is for
	Input []byte
}

// report is a message from the guard. The first one says that it is ready, and the second answers the first order.
type report struct {
	Group   int    // the command has started, with this process id
	Failure string // why the command could not be started; Code is then the exit code
	Code    int

	Status    syscall.WaitStatus // the command has ended, stopped or continued
	Childless bool               // the guard has no children left

	Job     int // each command of a Crew gets one report, with a Failure or an Outcome
	Outcome Outcome
}

// GuardName is the name of the hidden command that the guard runs.
const GuardName = "lead-guard"

// ErrNoGuard means that the guard has died.
var ErrNoGuard = errors.New("the process walle " + GuardName + " has exited")

func startGuard(forCrew bool) (*guard, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	g := &guard{family: newFamily(0), reports: make(chan report), ended: make(chan syscall.WaitStatus, 1)}
	for _, p := range descendants(os.Getpid(), nil) {
		g.family.spared = append(g.family.spared, p.pid)
	}
	adoptOrphans()
	pid, socket, err := spawnGuard(self, forCrew)
	if err != nil {
		return nil, fmt.Errorf("start %s %s: %w", self, GuardName, err)
	}
	g.family.ancestor, g.socket, g.orders = pid, socket, gob.NewEncoder(socket)
	g.childless = reap(pid, func(status syscall.WaitStatus) {
		if hasEnded(status) {
			g.ended <- status
		} else if stopSignal(status) != 0 {
			_ = syscall.Kill(pid, syscall.SIGCONT) // a stopped guard could not kill the command in time
		}
	})
	go receive(socket, g.reports)
	if _, ready := <-g.reports; !ready {
		return nil, errors.Join(ErrNoGuard, socket.Close())
	}
	return g, nil
}

// spawnGuard starts the guard process. The guard inherits the socket under its existing descriptor number, because
// ExtraFiles would replace the user's descriptor 3.
func spawnGuard(program string, forCrew bool) (pid int, socket *os.File, err error) {
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return 0, nil, err
	}
	defer syscall.Close(ends[1])
	socket = openSocket(ends[0])
	cmd := exec.Command(program, GuardName, strconv.Itoa(ends[1]))
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // out of reach of signals to the wrapper's group
	// A crew never reads from the terminal. In its own session, it is not stopped for writing to the terminal either.
	if forCrew {
		cmd.Args, cmd.SysProcAttr = append(cmd.Args, "--crew"), &syscall.SysProcAttr{Setsid: true}
	}
	if err := cmd.Start(); err != nil {
		return 0, nil, errors.Join(err, socket.Close())
	}
	return cmd.Process.Pid, socket, nil
}

// openSocket wraps a descriptor in a file that supports deadlines, and that no child inherits.
func openSocket(fd int) *os.File {
	syscall.CloseOnExec(fd)
	_ = syscall.SetNonblock(fd, true) // a bad descriptor also fails the first read
	return os.NewFile(uintptr(fd), GuardName)
}

// receive decodes messages from the socket into a channel, and closes the channel when the other process closes the
// socket.
func receive[T any](socket *os.File, messages chan<- T) {
	defer close(messages)
	for decoder := gob.NewDecoder(socket); ; {
		var m T
		if decoder.Decode(&m) != nil {
			return
		}
		messages <- m
	}
}

// start has the guard start the command.
func (g *guard) start(o order) error {
	_ = g.orders.Encode(o) // if the guard has died, g.reports is closed
	switch r, ok := <-g.reports; {
	case !ok:
		return &exit.Error{Code: exitLost, Err: ErrNoGuard}
	case r.Group == 0:
		return &exit.Error{Code: r.Code, Err: errors.New(r.Failure)}
	default:
		g.family.group = r.Group
		return nil
	}
}

// arm tells the guard to kill the family after the given time, unless arm is called again before then. It never
// blocks.
func (g *guard) arm(after time.Duration) {
	_ = g.socket.SetWriteDeadline(time.Now().Add(time.Millisecond))
	_ = g.orders.Encode(order{After: after})
}

// dismiss tells the guard to exit, and waits until the guard and the family are gone.
func (g *guard) dismiss() {
	g.endOrders()
	for range g.reports {
	}
	_ = g.socket.Close()
	g.awaitExit()
}

// endOrders makes the guard kill the family, and exit.
func (g *guard) endOrders() { _ = syscall.Shutdown(int(g.socket.Fd()), syscall.SHUT_WR) }

// awaitExit waits for the guard to exit. A guard that failed or was killed may have left the family running. The
// wrapper has then adopted those processes, and awaitExit kills them.
func (g *guard) awaitExit() {
	if status := <-g.ended; status != 0 {
		g.family.ancestor = os.Getpid()
		g.family.destroy(g.childless)
	}
}
