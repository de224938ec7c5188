//go:build unix

package clienttest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/walle-log/walle/internal/port"
)

// Instance is like a machine for one instance of your service. It runs one process at a time, and its fields and a cut
// outlast the processes. A test can cut it off, freeze it and crash it, without root.
//
// The process and its children end with the test, also if the test panics or times out. A test that fails or is about to
// time out prints [Instance.Log], and so does go test -v.
//
// Like t.Fatal, the methods Start, Stop and Wait are for the test's own goroutine. Any goroutine may call the others.
type Instance struct {
	// URL is the connection string that the service must use. It leads to the nodes through the instance's own proxies,
	// where a cut takes effect. [Cluster.URL] bypasses them.
	//
	// Addresses from walle.nodes lead through the proxies too: in rows, they replace each value that is exactly the
	// address of a node. A node that is down closes a new connection instead of refusing it.
	URL string
	// Addr is a free host:port on loopback, on which the service may listen.
	Addr string
	// Dir is an empty directory for the service's data.
	Dir string

	t       testing.TB
	log     string // the path of the log
	network *network

	mu    sync.Mutex // guards group
	group *group     // the processes of the last Start, or nil
}

// NewInstance prepares an instance, which ends with the test. It starts no process.
func (c *Cluster) NewInstance(t testing.TB) *Instance {
	t.Helper()
	i := &Instance{Dir: t.TempDir(), t: t, log: filepath.Join(t.TempDir(), "log")}
	ports, err := port.Hold(1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ports.Close() })
	i.Addr = ports.Addr(0)

	var nodes, proxies []string
	for _, n := range c.cluster.Nodes {
		nodes = append(nodes, n.SQL)
	}
	if i.network, err = openNetwork(nodes); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(i.network.close)
	for _, node := range nodes {
		proxies = append(proxies, i.network.proxies[node])
	}
	i.URL = connString(proxies...)

	i.printLogBeforeTimeout()
	t.Cleanup(func() {
		i.do("the test ends", (*group).kill)
		// After a panic, Failed is still false here. So a test always logs, which go test shows only on failure or with -v.
		if _, isBenchmark := t.(*testing.B); !isBenchmark || t.Failed() {
			t.Log(i.report())
		}
	})
	return i
}

// printLogBeforeTimeout is needed because a test that times out runs no cleanup, and loses the output of t.Log.
func (i *Instance) printLogBeforeTimeout() {
	t, ok := i.t.(*testing.T)
	if !ok {
		return
	}
	if deadline, ok := t.Deadline(); ok {
		timer := time.AfterFunc(time.Until(deadline)-time.Second, func() {
			fmt.Fprintf(os.Stderr, "%s is about to time out; %s\n", t.Name(), i.report())
		})
		t.Cleanup(func() { timer.Stop() })
	}
}

func (i *Instance) report() string {
	return fmt.Sprintf("the log of the instance at %s:\n%s", i.Addr, i.Log())
}

// Start runs cmd, and does not wait until it serves. The previous process must have ended. To restart the service, or to
// deploy another version, call Start again with a new command. Start replaces cmd.Stdout and cmd.Stderr with the log.
//
// If cmd is a script, the faults also reach the processes that it starts, unless they leave its process group. They are
// killed as soon as cmd's own process ends.
func (i *Instance) Start(cmd *exec.Cmd) {
	i.t.Helper()
	started := i.do("Start", func(previous *group) (err error) {
		if previous.running() {
			return errors.New("the instance still runs: call Stop or Kill first")
		}
		i.group, err = startGroup(cmd, i.log)
		return err
	})
	if !started {
		i.t.FailNow()
	}
}

// CutOff separates the instance from all nodes, in both directions, until Heal. No connection is closed, and no data
// arrives except what was already being delivered. Neither side learns that the other has closed a connection. The
// process goes on running.
//
// The cut is only between the instance and the cluster. The test, your service's clients and other instances still reach
// Addr, also by a redirect, and the instance reaches them. So a test can ask a deposed leader for a stale value.
//
// Unlike in a real cut, the operating system still completes TCP's handshake and answers keepalives. So a new connection
// hangs at the login instead of at the dial, and only your program's own timeouts expire.
func (i *Instance) CutOff() {
	i.network.cut()
	i.note("CutOff")
}

// Heal ends a cut. The data that was sent meanwhile then arrives late, as with TCP's retransmissions. That includes
// requests which the sender has given up on.
func (i *Instance) Heal() {
	i.note("Heal")
	i.network.heal()
}

// Freeze pauses the process with SIGSTOP, like a long garbage collection or a suspended virtual machine. It runs no code, so
// it neither renews its claims nor releases them. Its connections stay open, and requests to it wait in their sockets.
//
// On Linux, the process has stopped when Freeze returns. Its children, and the process itself on other systems, may run
// for a moment longer. Freeze fails the test if no process runs.
func (i *Instance) Freeze() {
	i.t.Helper()
	i.do("Freeze", (*group).freeze)
}

// Thaw lets a frozen process continue where it was. A former leader believes that it leads until it looks at the clock or
// hears from a node: its claim's context ends only a moment later. The clocks have not paused, so Claim.Valid and
// Replica.Confirm are right at once.
func (i *Instance) Thaw() {
	i.t.Helper()
	i.do("Thaw", func(g *group) error { return g.signal(syscall.SIGCONT) })
}

// Kill crashes the process with SIGKILL, if it runs, and waits until it is gone. The process cleans nothing up and releases
// no claim, so a successor waits for the lease.
//
// The machine does not crash. The operating system closes the process's connections; call CutOff first to hide that from
// the nodes. Files keep all that was written to them, even without a sync; empty Dir to simulate a lost disk.
func (i *Instance) Kill() {
	i.t.Helper()
	i.do("Kill", (*group).kill)
}

// Stop asks the process to shut down, as a deployment does: it sends SIGTERM, thaws the process, and calls Wait.
func (i *Instance) Stop() error {
	i.t.Helper()
	i.do("Stop", func(g *group) error { return errors.Join(g.signal(syscall.SIGTERM), g.signal(syscall.SIGCONT)) })
	return i.Wait()
}

// Wait waits until the process has ended. It returns nil for exit code 0, and otherwise an [*exec.ExitError]. It fails the
// test if the process still runs after two minutes.
func (i *Instance) Wait() error {
	i.t.Helper()
	i.mu.Lock()
	g := i.group
	i.mu.Unlock()
	if g == nil {
		i.t.Fatalf("the instance at %s was not started", i.Addr)
	}
	select {
	case <-g.done:
	case <-time.After(patience):
		i.t.Fatalf("the instance at %s has not ended within %v", i.Addr, patience)
	}
	return g.first.Wait()
}

// Log returns the output of all processes of the instance so far. Between their lines are the calls of Start, Stop and
// the faults, each on a line that begins with "clienttest:".
func (i *Instance) Log() string {
	text, err := os.ReadFile(i.log)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		i.t.Error(err)
	}
	return string(text)
}

// do notes an action in the log, and applies it to the processes. If the action fails, so does the test.
func (i *Instance) do(name string, action func(*group) error) (ok bool) {
	i.t.Helper()
	i.mu.Lock()
	defer i.mu.Unlock()
	i.note(name)
	err := action(i.group)
	if err != nil {
		i.t.Errorf("%s, for the instance at %s: %v", name, i.Addr, err)
	}
	return err == nil
}

func (i *Instance) note(event string) {
	log, err := os.OpenFile(i.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err == nil {
		_, err = fmt.Fprintf(log, "clienttest: %s %s\n", time.Now().Format("15:04:05.000"), event)
		err = errors.Join(err, log.Close())
	}
	if err != nil {
		i.t.Error(err)
	}
}
