package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"time"

	"github.com/walle-log/walle/tools/rig/network"
)

// A fault is one kind of fault that a run can inject.
type fault struct {
	name    string
	lane    lane
	needs   func(*cluster) bool
	prepare func(s *scene) error // what has to be done first, which takes long during other faults; may be nil
	strike  func(s *scene) (strike, error)
}

// A lane is the part of the cluster that a fault affects. Faults of different lanes happen at
// the same time.
type lane int

const (
	processes lane = iota
	links
	disks
	operations // an operator does one thing at a time, so no two disks are lost or damaged at once
	objects    // the archive's store
)

// What a fault may need of a cluster.
func nothing(*cluster) bool       { return true }
func ownNetwork(c *cluster) bool  { return c.network != nil }
func ownStore(c *cluster) bool    { return c.store != nil }
func spareNode(c *cluster) bool   { return c.cfg.spares > 0 }
func limitedDisk(c *cluster) bool { return c.nodes[0].disk.medium >= memoryDisk }
func heldStream(c *cluster) bool  { return c.cfg.holds && limitedDisk(c) }
func powerSwitch(c *cluster) bool { return c.nodes[0].disk.medium >= blockDevice }

// A strike is a fault in effect.
type strike struct {
	what string
	hits []int // numbers of the nodes whose writers are affected
	heal func() error
}

// surely is the end of a fault that cannot fail.
func surely(heal func()) func() error {
	return func() error {
		heal()
		return nil
	}
}

// A scene is what a fault can choose from.
type scene struct {
	cluster  *cluster
	operator *operator
	streams  []*stream
	held     *aging // nil unless the run has holds
	rand     *rand.Rand
	now      clock
	snapshot snapshot // the last one taken

	countExits func(...*node)
}

// someNode returns any node, in half of all cases one with a writer.
func (s *scene) someNode() *node {
	if s.rand.IntN(2) == 0 {
		return s.writersNode()
	}
	members := s.cluster.members()
	return members[s.rand.IntN(len(members))]
}

// upTo returns a random duration.
func (s *scene) upTo(most time.Duration) time.Duration {
	return time.Duration(s.rand.Int64N(int64(most)))
}

// writersNode returns the node on which some stream's writer runs.
func (s *scene) writersNode() *node {
	return s.cluster.nodes[max(1, s.someStream().writer.Load())-1]
}

func (s *scene) someStream() *stream { return s.streams[s.rand.IntN(len(s.streams))] }

// shuffled returns the numbers of all nodes in random order.
func (s *scene) shuffled() []int {
	order := s.rand.Perm(len(s.cluster.nodes))
	for i := range order {
		order[i]++
	}
	return order
}

// faults returns all kinds of faults.
func faults() []fault {
	return []fault{
		{"kill", processes, nothing, nil, func(s *scene) (strike, error) { return s.end(syscall.SIGKILL, s.someNode()) }},
		{"kill-writer", processes, nothing, nil, func(s *scene) (strike, error) { return s.end(syscall.SIGKILL, s.writersNode()) }},
		{"kill-all", processes, nothing, nil, func(s *scene) (strike, error) { return s.end(syscall.SIGKILL, s.cluster.nodes...) }},
		{"term", processes, nothing, nil, func(s *scene) (strike, error) { return s.end(syscall.SIGTERM, s.someNode()) }},
		{"pause", processes, nothing, nil, pauseOne},
		{"power", processes, powerSwitch, nil, func(s *scene) (strike, error) { return s.cutPower(s.someNode()) }},
		{"power-all", processes, powerSwitch, nil, func(s *scene) (strike, error) { return s.cutPower(s.cluster.nodes...) }},
		{"isolate", links, ownNetwork, nil, isolate},
		{"halves", links, ownNetwork, nil, halves},
		{"bridge", links, ownNetwork, nil, bridge},
		{"oneway", links, ownNetwork, nil, oneWay},
		{"lossy", links, ownNetwork, nil, lossy},
		{"slow", links, ownNetwork, nil, slow},
		{"throttle", links, ownNetwork, nil, throttle},
		{"clients", links, ownNetwork, nil, cutClients},
		{"full", disks, limitedDisk, nil, fillDisks},
		{"backlog", operations, heldStream, nil, backlog},
		{"damage", operations, nothing, nil, damage},
		{"members", operations, spareNode, nil, changeMembers},
		{"replicas", operations, spareNode, nil, addReplica},
		{"drain", operations, spareNode, nil, drainInVain},
		{"decommission", operations, spareNode, nil, decommission},
		{"wipe", operations, nothing, nil, wipe},
		{"wipe-restart", operations, nothing, nil, wipeAndRestart},
		{"clone", operations, nothing, takeSnapshot, clone},
		{"rollback", operations, nothing, takeSnapshot, rollBack},
		{"move", operations, ownNetwork, meet, moveOne},
		{"move-several", operations, ownNetwork, meet, moveSeveral},
		{"store-away", objects, ownStore, nil, storeAway},
		{"store-slow", objects, ownStore, nil, storeSlow},
		{"store-lossy", objects, ownStore, nil, storeLossy},
		{"store-kill", objects, ownStore, nil, storeKill},
	}
}

// end ends processes, which stay down until heal.
func (s *scene) end(sig syscall.Signal, nodes ...*node) (strike, error) {
	st := strike{what: fmt.Sprintf("%v:", sig)}
	var ups []func()
	for _, n := range nodes {
		st.what += " " + n.name
		st.hits = append(st.hits, n.number)
		ups = append(ups, n.down(sig))
	}
	if len(nodes) == len(s.cluster.nodes) {
		s.noteRestart()
	}
	st.heal = surely(func() { s.startInTurn(ups) })
	return st, nil
}

// startInTurn lets nodes start one after the other, in random order.
func (s *scene) startInTurn(ups []func()) {
	for i, next := range s.rand.Perm(len(ups)) {
		if i > 0 {
			time.Sleep(s.upTo(2 * time.Second))
		}
		ups[next]()
	}
}

// noteRestart waits until no node is running, and records the time.
func (s *scene) noteRestart() {
	for _, n := range s.cluster.nodes {
		n.awaitEnd()
	}
	for _, stream := range s.streams {
		stream.Restarted(s.now())
	}
}

// cutPower ends nodes like a power failure: everything that they have not synced is lost.
func (s *scene) cutPower(nodes ...*node) (strike, error) {
	st, err := s.end(syscall.SIGKILL, nodes...)
	for _, n := range nodes {
		n.awaitEnd()
		err = errors.Join(err, n.disk.cutPower())
	}
	if err != nil {
		return strike{}, errors.Join(err, st.heal())
	}
	st.what = strings.Replace(st.what, syscall.SIGKILL.String(), "power failure", 1)
	return st, nil
}

func pauseOne(s *scene) (strike, error) {
	n := s.someNode()
	return strike{"SIGSTOP: " + n.name, []int{n.number}, surely(n.freeze())}, nil
}

func (s *scene) impose(r *network.Rule, hits []int, format string, args ...any) (strike, error) {
	return strike{fmt.Sprintf(format, args...), hits, surely(s.cluster.network.Impose(r))}, nil
}

func isolate(s *scene) (strike, error) {
	n := s.someNode()
	r := &network.Rule{Link: network.Between(map[int]bool{n.number: true}), Loss: 1}
	return s.impose(r, []int{n.number}, "%s reaches no other node", n.name)
}

func halves(s *scene) (strike, error) {
	order := s.shuffled()
	fewer := order[:len(order)/2]
	r := &network.Rule{Link: network.Between(set(fewer)), Loss: 1}
	return s.impose(r, fewer, "%s reach no others", names(fewer))
}

// bridge splits the nodes into two parts, except for one node that reaches both.
func bridge(s *scene) (strike, error) {
	order := s.shuffled()
	middle, fewer := order[0], order[1:1+len(order)/2]
	split := network.Between(set(fewer))
	link := func(from, to int) bool { return from != middle && to != middle && split(from, to) }
	return s.impose(&network.Rule{Link: link, Loss: 1}, order, "%s reach the others only through %s", names(fewer), names(order[:1]))
}

// oneWay drops everything that a node sends to other nodes, or that they send to it.
func oneWay(s *scene) (strike, error) {
	n := s.someNode()
	link := func(from, to int) bool { return from == n.number && to != 0 }
	what := "is not heard by"
	if s.rand.IntN(2) == 0 {
		link = func(from, to int) bool { return to == n.number && from != 0 }
		what = "does not hear"
	}
	return s.impose(&network.Rule{Link: link, Loss: 1}, []int{n.number}, "%s %s other nodes", n.name, what)
}

// lossy makes all links unreliable, including those of the clients.
func lossy(s *scene) (strike, error) {
	r := &network.Rule{
		Link: func(int, int) bool { return true },
		Loss: 0.02 + 0.1*s.rand.Float64(), Double: 0.1, Delay: time.Duration(1+s.rand.IntN(20)) * time.Millisecond,
	}
	return s.impose(r, s.shuffled(), "everywhere %.0f %% lost, 10 %% doubled, delays up to %v", 100*r.Loss, r.Delay)
}

func slow(s *scene) (strike, error) {
	n := s.someNode()
	delay := time.Duration(50+s.rand.IntN(450)) * time.Millisecond
	r := &network.Rule{Link: network.Between(map[int]bool{n.number: true}), Delay: delay}
	return s.impose(r, []int{n.number}, "delays up to %v between %s and other nodes", r.Delay, n.name)
}

// cutClients cuts off a node from the clients, but not from the cluster.
func cutClients(s *scene) (strike, error) {
	n := s.someNode()
	link := func(from, to int) bool { return from == 0 && to == n.number }
	if s.rand.IntN(2) == 0 {
		link = func(from, to int) bool { return to == 0 && from == n.number }
	}
	return s.impose(&network.Rule{Link: link, Loss: 1}, []int{n.number}, "packets between the clients and %s pass only one way", n.name)
}

// fillDisks fills one disk, or sometimes several.
func fillDisks(s *scene) (strike, error) {
	chosen := []*node{s.someNode()}
	if s.rand.IntN(4) == 0 {
		chosen = nil
		for _, number := range s.shuffled()[:1+s.rand.IntN(len(s.cluster.nodes))] {
			chosen = append(chosen, s.cluster.nodes[number-1])
		}
	}
	var st strike
	var frees []func()
	st.heal = surely(func() {
		for _, free := range frees {
			free()
		}
	})
	for _, n := range chosen {
		free, err := n.disk.fill()
		if err != nil {
			return strike{}, errors.Join(fmt.Errorf("fill the disk of %s: %w", n.name, err), st.heal())
		}
		st.hits, frees = append(st.hits, n.number), append(frees, free)
	}
	st.what = "disk full: " + names(st.hits)
	return st, nil
}

func set(numbers []int) map[int]bool {
	m := map[int]bool{}
	for _, n := range numbers {
		m[n] = true
	}
	return m
}

func names(numbers []int) string {
	var list []string
	for _, n := range numbers {
		list = append(list, fmt.Sprintf("n%d", n))
	}
	return strings.Join(list, ", ")
}
