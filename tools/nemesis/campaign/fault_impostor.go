package campaign

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/rig"
)

// The faults of this file start an impostor: a process that has the name of a node, but has
// forgotten what that node has promised and acknowledged. It must never serve.

// clone starts a second process on another host, with a copy of a node's data directory, while the original node keeps
// running.
func clone(s *Scene) (Strike, error) {
	twin := s.Cluster.Clone(s.snapshot.of, s.cloneHost, s.snapshot.disk)
	unwatch := s.watchImpostor(twin, "the clone of "+twin.Name)
	twin.Start()
	return Strike{What: fmt.Sprintf("beside %s runs a copy, %s", twin, s.snapshot.how), Heal: func() error {
		defer twin.Retire()
		return unwatch()
	}}, nil
}

// wipeAndRestart empties the disk of a node, and restarts the node with its usual flags, as happens to a pod.
func wipeAndRestart(s *Scene) (Strike, error) {
	return s.impersonate(s.someNode(), nil, "starts with an empty directory")
}

// rollBack starts a node from an old snapshot of its disk. That counts as a lost disk.
func rollBack(s *Scene) (Strike, error) {
	return s.impersonate(s.snapshot.of, s.snapshot.disk, "starts from an old snapshot, "+s.snapshot.how)
}

// impersonate starts a node with the data of another disk, or with an empty disk if the argument is nil. The fault
// ends with the replacement of the node.
func (s *Scene) impersonate(n *rig.Node, from *rig.Disk, what string) (Strike, error) {
	n.Outcast.Store(true)
	up := n.Kill()
	if err := s.Operator.Insist("restore "+n.Name, func() error { return n.Disk.Restore(from) }); err != nil {
		return Strike{}, err // Insist has already retried, because the disk may be full for a while
	}
	unwatch := s.watchImpostor(n, n.Name+", which "+what+",")
	up()
	return Strike{What: n.Name + " " + what, Hits: Servers(n), Heal: func() error {
		if err := unwatch(); err != nil {
			return err
		}
		return s.replace(n, n.Kill())
	}}, nil
}

// refusalPatience is how long an impostor is still watched after its fault is over, if it has not exited yet. On a
// busy machine it may barely have started by then.
const refusalPatience = 10 * time.Second

// watchImpostor keeps sending requests to an impostor until unwatch is called. unwatch returns an error if the
// impostor has served any of them.
func (s *Scene) watchImpostor(n *rig.Node, who string) (unwatch func() error) {
	ctx, cancel := context.WithCancel(s.Operator.Context)
	name, refusals := Pick(s, s.streams).Name, n.Refusals.Load()
	probes := map[string]func(context.Context) error{
		"is ready":                    func(ctx context.Context) error { return n.Check(ctx, "/readyz") },
		"answers a linearizable read": s.probe(n, "SELECT max(entry_id) FROM "+name),
		"grants a claim":              s.probe(n, "CLAIM STREAM "+name+" FORCE"),
		"changes the catalog":         s.probe(n, "CREATE STREAM impostor"),
	}
	served := make(chan error, len(probes))
	var probing sync.WaitGroup
	for what, probe := range probes {
		probing.Go(func() {
			for backoff.Sleep(ctx, 100*time.Millisecond) {
				if probe(ctx) == nil {
					served <- fmt.Errorf("%s %s", who, what)
					return
				}
			}
		})
	}
	return func() (err error) {
		for end := time.Now().Add(refusalPatience); n.Refusals.Load() == refusals && len(served) == 0 && time.Now().Before(end); {
			if !backoff.Sleep(ctx, 100*time.Millisecond) {
				break
			}
		}
		cancel()
		probing.Wait()
		for len(served) > 0 {
			err = errors.Join(err, <-served)
		}
		return err
	}
}

// probe returns a function that runs a statement on a node.
func (s *Scene) probe(n *rig.Node, sql string) func(context.Context) error {
	url := n.URL() + "&append_timeout=1s&read_consistency=linearizable&lock_timeout=0"
	return func(ctx context.Context) error { return s.Site.Do(ctx, url, rig.Exec(sql)) }
}

// A snapshot is a copy of a node's disk.
type snapshot struct {
	of   *rig.Node
	disk *rig.Disk
	how  string // how it was taken, for messages
}

// takeSnapshot copies the disk of a node, and waits until all other nodes can tell that the copy is outdated. WALLE
// promises nothing about a copy that the other nodes cannot tell from its original.
func takeSnapshot(s *Scene) error {
	n := s.someNode()
	to, err := s.Site.NewDisk("snapshot", 0)
	if err != nil {
		return err
	}
	how, stop := "taken while it was off", n.Kill
	if s.Rand.IntN(2) == 0 {
		how, stop = "taken while it ran", n.Freeze
	}
	s.snapshot = snapshot{n, to, how}
	err = s.Operator.Insist("copy the disk of "+n.Name, func() error {
		resume := stop()
		defer resume()
		return n.Disk.Edit(func(string) error { return to.Restore(n.Disk) })
	})
	if err != nil {
		return err
	}
	if err := s.Operator.advance(n); err != nil {
		return err
	}
	return s.Operator.awaitRemembered(n)
}

// rememberAfter is longer than a node takes to store what it has seen of another node.
const rememberAfter = 3 * time.Second

// awaitRemembered waits until every node has had an answer from n, and has had time to store what it saw. Checking
// walle.nodes.alive would not be enough: it may still show a connection to a process that has ended.
func (o *Operator) awaitRemembered(n *rig.Node) error {
	what := "all nodes hear from " + n.Name
	heard := rig.NoRows(fmt.Sprintf("SELECT name || ' does not answer' FROM walle.nodes WHERE name = '%s' AND free_bytes IS NULL", n.Name))
	if err := o.Everywhere(what, heard); err != nil {
		return err
	}
	if !backoff.Sleep(o.Context, rememberAfter) {
		return o.Context.Err()
	}
	return o.Everywhere(what, heard) // ask again, because a node that was killed meanwhile may have forgotten what it saw
}

// advance makes a node acknowledge an entry, so that earlier snapshots of its disk become outdated. The workloads alone
// may not do that, because the node may have no replicas.
func (o *Operator) advance(n *rig.Node) error {
	return o.Anywhere("append on "+n.Name, rig.Exec(
		fmt.Sprintf("CREATE STREAM IF NOT EXISTS advance WITH (members = '{%s}', lease = '2s')", n),
		"CLAIM STREAM advance FORCE", "INSERT INTO advance VALUES ('x')", "RELEASE STREAM advance", "DROP STREAM advance"))
}
