// Package leaders checks the real clients against the manual's three promises: a healthy leader stays, a free stream
// gets a leader, and a hung leader is replaced. The run decides which failures are excused: see
// campaign.Run.LeaderFailed.
//
// It has no tests. To run it: make nemesis ARGS=slow
package leaders

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/rig"
)

var (
	//go:embed candidate.py
	pythonSource string
	//go:embed candidate.mjs
	nodeSource string
)

const lookEvery = 100 * time.Millisecond

// Programs is a workload with one stream and two candidates for each of three clients: "walle lead", Python and
// TypeScript.
type Programs struct {
	// Packages is where ".ci/run packages" has installed the clients. If it is empty, only walle lead takes part.
	Packages string

	run       *campaign.Run
	elections []*election
	working   atomic.Bool
}

type election struct {
	stream     string
	candidates []*candidate
	progress   *campaign.Progress
}

// candidate is a process that creates a file when it leads, and exits when it no longer does.
type candidate struct {
	*rig.Server
	file string
}

// leader returns the candidate that leads, or nil if there is none.
func (e *election) leader() *candidate {
	for _, c := range e.candidates {
		if _, err := os.Stat(c.file); err == nil {
			return c
		}
	}
	return nil
}

// Prepare creates the streams, and starts their candidates.
func (w *Programs) Prepare(ctx context.Context, r *campaign.Run) error {
	w.run = r
	clients := []string{"command", "python", "typescript"}
	if w.Packages == "" {
		clients = clients[:1]
		r.Say("WALLE_PACKAGES is not set, so no leaders in Python and TypeScript")
	}
	for _, client := range clients {
		e := &election{stream: "led_by_" + client, progress: r.Track("the election by " + client)}
		create := fmt.Sprintf("CREATE STREAM IF NOT EXISTS %s WITH (lease = '%dms')", e.stream, r.Lease.Milliseconds())
		// The stream gets entries, so that trim has something to remove.
		fill := "INSERT INTO " + e.stream + " (data) SELECT 'x' FROM generate_series(1, 10000)"
		err := r.AddStream(ctx, campaign.Stream{Name: e.stream, Replicas: 3},
			create, "CLAIM STREAM "+e.stream, fill, "RELEASE STREAM "+e.stream)
		if err != nil {
			return err
		}
		e.candidates = []*candidate{w.start(client, e.stream, 1), w.start(client, e.stream, 2)}
		w.elections = append(w.elections, e)
	}
	comes := 2*r.Lease + time.Second // the time for a successor to lead: twenty steps of very slow nodes, and a second
	r.AddFaults(
		w.succession("leaders-resign", comes, func(c *candidate) func() { return c.Down(syscall.SIGTERM) }),
		w.succession("leaders-hang", r.Lease+comes, func(c *candidate) func() { return c.Freeze() }))
	return nil
}

func (w *Programs) start(client, stream string, number int) *candidate {
	name := fmt.Sprint(client, number)
	c := &candidate{file: w.run.Site.Path(name + ".leads")}
	c.Server = w.run.Site.Clients.NewServer(name, func() *exec.Cmd { return w.command(client, stream, c.file) })
	c.Excused = func(int) bool {
		what := fmt.Sprintf("%s has lost its claim:\n%s", c, launch.Tail(c.Log))
		switch wasLeading := os.Remove(c.file) == nil; {
		case !wasLeading || !w.working.Load():
		case client == "command":
			w.run.CommandStopped(stream, what)
		default:
			w.run.LeaderFailed(stream, w.run.Now(), what)
		}
		return true
	}
	c.Start()
	return c
}

func (w *Programs) command(client, stream, file string) (cmd *exec.Cmd) {
	switch url := w.run.Cluster.URL(); client {
	case "python":
		cmd = exec.Command(filepath.Join(w.Packages, "python3"), "-c", pythonSource, url, stream, file)
		cmd.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(w.Packages, "python"))
	case "typescript":
		cmd = exec.Command("node", "--input-type=module", "--eval", nodeSource, url, stream, file)
		cmd.Dir = w.Packages
	default:
		cmd = exec.Command(w.run.Nodes.Program, "lead", "--dsn", url, stream, "--", "sh", "-c", `: >"$0"; exec sleep 86400`, file)
	}
	return cmd
}

// succession returns a fault that strikes all leaders. Each standby has to take over within the given limit.
func (w *Programs) succession(name string, limit time.Duration, strike func(*candidate) (heal func())) campaign.Fault {
	replace := func(ctx context.Context, e *election) {
		leader, began := e.leader(), w.run.Now()
		if leader == nil || os.Remove(leader.file) != nil {
			return // another fault has deposed this leader
		}
		defer strike(leader)()
		for e.leader() == nil && backoff.Sleep(ctx, lookEvery) {
			if w.run.Now()-began > limit {
				w.run.LeaderFailed(e.stream, began, fmt.Sprintf("%s has no successor after %v", leader, limit))
				break
			}
		}
		w.run.Time("successor after "+name, w.run.Now()-began)
		leader.Crash()()
	}
	return campaign.Fault{Name: name, Lane: campaign.Elections, Strike: func(s *campaign.Scene) (campaign.Strike, error) {
		var replacing sync.WaitGroup
		for _, e := range w.elections {
			replacing.Go(func() { replace(s.Operator.Context, e) })
		}
		replacing.Wait()
		return campaign.Strike{What: "the standbys have had their turn"}, nil
	}}
}

// Work watches the elections. Meanwhile, other sessions trim the streams, which must not keep a hung leader's claim alive.
func (w *Programs) Work(ctx context.Context) {
	w.working.Store(true)
	defer w.working.Store(false)
	var trimming sync.WaitGroup
	defer trimming.Wait()
	for _, e := range w.elections {
		trimming.Go(func() { w.trim(ctx, e.stream) })
	}
	for backoff.Sleep(ctx, lookEvery) {
		for _, e := range w.elections {
			if e.leader() != nil {
				e.progress.Succeeded(w.run.Now())
			}
		}
	}
}

// trim removes one entry after the other, on each node in turn.
func (w *Programs) trim(ctx context.Context, stream string) {
	nodes := w.run.Cluster.Nodes
	for first := 2; backoff.Sleep(ctx, w.run.Lease/10); first++ {
		if nodes[first%len(nodes)].Do(ctx, rig.Exec(fmt.Sprint("TRIM STREAM ", stream, " TO ", first))) == nil {
			w.run.Count("trims beside leaders", 1)
		}
	}
}

// Judge has nothing to add: each failure is judged when it happens.
func (w *Programs) Judge(context.Context) error { return nil }
