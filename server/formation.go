package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/grpcnet"
)

// formation forms a cluster from nodes that start with empty disks, and lets the nodes recognize each other later.
//
// Each node gets the names and addresses of all founding members from --cluster, and asks each founder for the
// identity of its data directory. The node takes part in nothing until it knows all identities. Then it stores the
// list together with the cluster's number. That number is a hash of the names and identities, so two nodes of one
// cluster cannot have stored different lists.
//
// Names alone would not be enough. Suppose the disk of n2 is wiped. n2 has then forgotten what it promised and
// acknowledged, and must not vote. Its new data directory has a new identity, which the other nodes refuse. It can
// only join as a new node, like a node that --cluster does not name.
type formation struct {
	self    replication.NodeID
	name    string
	version string   // the program's version
	addr    string   // the address that this node announces
	cluster []Member // as given by --cluster; may be empty
	join    []string // as given by --join
	log     *slog.Logger

	mu       sync.Mutex // guards what follows
	founders []grpcnet.Peer
	number   uint64         // 0 until formed
	met      []grpcnet.Peer // the nodes of the cluster, if this one has just joined it
}

// metaFounders names the stored record of the founding members, which is a JSON list of peers.
const metaFounders = "founders"

// restore reads the stored list of founders, and checks --cluster against it.
func (f *formation) restore(s *store.Store) error {
	id := s.Identity()
	if !id.Formed() {
		return nil
	}
	founders, err := readFounders(s)
	if err != nil {
		return err
	}
	if len(f.cluster) > 0 && f.among(founders) { // on a node that joined later, --cluster only gives addresses to try
		if given := memberNames(f.cluster); given != peerNames(founders) {
			return fmt.Errorf("--cluster names %s, but the data directory belongs to the cluster of %s: leave --cluster out, or name the same nodes", given, peerNames(founders))
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.number = id.Cluster
	f.founders = f.readdressed(founders)
	return nil
}

// Founders returns the founding members that a data directory names, or none if it belongs to no cluster yet.
func Founders(s *store.Store) ([]state.Node, error) {
	if !s.Identity().Formed() {
		return nil, nil
	}
	founders, err := readFounders(s)
	return catalogNodes(founders), err
}

func catalogNodes(peers []grpcnet.Peer) (nodes []state.Node) {
	for _, p := range peers {
		nodes = append(nodes, state.Node{ID: p.ID, Name: p.Name, PeerAddr: p.Addr})
	}
	return nodes
}

// readFounders reads the founding members from a node's data directory.
func readFounders(s *store.Store) (founders []grpcnet.Peer, err error) {
	text, ok, err := s.Meta(metaFounders)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the founding members: %w", err)
	case !ok:
		return nil, s.Damaged(errors.New("it belongs to a cluster, but does not say which nodes founded it"))
	}
	if err := json.Unmarshal(text, &founders); err != nil {
		return nil, s.Damaged(fmt.Errorf("the founding members: %w", err))
	}
	if n, cluster := clusterNumber(founders), s.Identity().Cluster; n != cluster {
		return nil, s.Damaged(fmt.Errorf("the founding members make cluster %016x, its stamp says %016x", n, cluster))
	}
	return founders, nil
}

// readdressed returns founders with the addresses that --cluster gives.
func (f *formation) readdressed(founders []grpcnet.Peer) []grpcnet.Peer {
	out := slices.Clone(founders)
	for i := range out {
		for _, m := range f.cluster {
			if m.Name == out[i].Name {
				out[i].Addr = m.Addr
			}
		}
	}
	return out
}

// complete returns once the node is a member of a cluster and has stored that.
func (f *formation) complete(ctx context.Context, s *store.Store, net *grpcnet.Net) error {
	if f.number != 0 {
		return nil
	}
	founders := []grpcnet.Peer{{ID: f.self, Name: f.name, Addr: f.addr}}
	var err error
	switch {
	case addrIn(f.cluster, f.name) != "":
		founders, err = f.meet(ctx, net)
	case len(f.seeds()) > 0:
		founders, err = f.joinCluster(ctx, net, f.seeds())
	}
	if err != nil {
		return err
	}
	text, err := json.Marshal(founders)
	if err != nil {
		return err
	}
	if err := s.SetMeta(metaFounders, text); err != nil {
		return fmt.Errorf("write down the founding members: %w", err)
	}
	number := clusterNumber(founders)
	if err := s.Form(f.name, number); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.founders, f.number = founders, number
	return nil
}

// seeds returns the addresses of other nodes that the flags give.
func (f *formation) seeds() []string {
	addrs := slices.Clone(f.join)
	for _, m := range f.cluster {
		if m.Name != f.name {
			addrs = append(addrs, m.Addr)
		}
	}
	return addrs
}

// foundedAt returns the address that a founder had in --cluster, or nothing for a node that joined later. That address
// may still work when the announced one does not. For example, a node that is restarted with --peer :7433 and without
// --cluster announces its machine's name, which other machines may not know.
func (f *formation) foundedAt(id replication.NodeID) (addrs []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range f.founders {
		if p.ID == id {
			addrs = append(addrs, p.Addr)
		}
	}
	return addrs
}

const (
	meetEvery   = 100 * time.Millisecond
	MeetTimeout = 2 * time.Second // how long a node may take to answer Hello
	meetReport  = 50              // rounds between two log messages
)

// meet asks the other founding members for their identities until all have answered. If they have already formed the
// cluster with another data directory under this node's name, this node asks to join instead.
func (f *formation) meet(ctx context.Context, net *grpcnet.Net) ([]grpcnet.Peer, error) {
	known := map[string]grpcnet.Peer{f.name: {ID: f.self, Name: f.name, Addr: addrIn(f.cluster, f.name)}}
	for round := 0; ; round++ {
		// The error misled is set if an address leads to the wrong node. The cause may be a stale host name, so the
		// error is ignored if another member leads to the formed cluster.
		var misled error
		seeds := f.seeds()
		for _, m := range f.cluster {
			if _, ok := known[m.Name]; ok {
				continue
			}
			answer, err := f.greet(ctx, net, m)
			var refusal *grpcnet.Error
			switch {
			case errors.As(err, &refusal):
				return nil, fmt.Errorf("node %s at %s refuses this node: %s", m.Name, m.Addr, refusal.Message)
			case err != nil:
				if round%meetReport == 0 {
					f.log.Info("waiting for a founding member", "member", m.Name, "addr", m.Addr, "reason", err)
				}
				continue
			}
			if err := checkRelease(answer); err != nil && answer.Node.Name == m.Name {
				return nil, err
			}
			if answer.Node.Name != m.Name {
				misled = fmt.Errorf("--cluster says that %s is at %s, but the node there is %s", m.Name, m.Addr, answer.Node.Name)
				// Do not ask that node to let this one join: it may belong to another cluster, and would agree.
				seeds = slices.DeleteFunc(seeds, func(addr string) bool { return addr == m.Addr })
				continue
			}
			if answer.Cluster != 0 && !f.among(answer.Members) {
				return f.joinCluster(ctx, net, seeds)
			}
			if answer.Cluster != 0 { // the cluster was formed, but this node has not stored that
				return f.adopt(answer)
			}
			for _, p := range known {
				if p.ID == answer.Node.ID {
					return nil, fmt.Errorf("the data directories of %s and %s are copies of one: start each with an empty one", p.Name, m.Name)
				}
			}
			known[m.Name] = grpcnet.Peer{ID: answer.Node.ID, Name: m.Name, Addr: m.Addr}
		}
		if misled != nil {
			return nil, misled
		}
		if len(known) == len(f.cluster) {
			return sortedPeers(known), nil
		}
		select {
		case <-time.After(meetEvery):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (f *formation) greet(ctx context.Context, net *grpcnet.Net, m Member) (grpcnet.Hello, error) {
	ctx, cancel := context.WithTimeout(ctx, MeetTimeout)
	defer cancel()
	return net.Hello(ctx, m.Addr, f.hello())
}

// adopt checks the answer from a node whose cluster is already formed, and returns that cluster's founders.
func (f *formation) adopt(answer grpcnet.Hello) ([]grpcnet.Peer, error) {
	if n := clusterNumber(answer.Members); n != answer.Cluster {
		return nil, fmt.Errorf("node %s says it is of cluster %016x, and its founders make %016x", answer.Node.Name, answer.Cluster, n)
	}
	return f.readdressed(answer.Members), nil
}

// bringBack tells an operator what to do if a node has lost its data directory. An empty directory cannot replace the
// lost one. Forming a new cluster is wrong too: it would answer clients that are looking for the old cluster.
const bringBack = "If the node has run before, give --data its directory. If that is lost, " +
	"or the node is a new one, let it join: see \"Replace a dead node\" in docs/operations/nodes.md"

// among reports whether this node is one of founders.
func (f *formation) among(founders []grpcnet.Peer) bool {
	return slices.ContainsFunc(founders, func(p grpcnet.Peer) bool { return p.ID == f.self && p.Name == f.name })
}

// hello returns this node's description of itself.
func (f *formation) hello() grpcnet.Hello {
	f.mu.Lock()
	defer f.mu.Unlock()
	h := grpcnet.Hello{Node: grpcnet.Peer{ID: f.self, Name: f.name, Addr: f.addr}, Cluster: f.number, Version: f.version, Members: f.founders}
	if f.number == 0 {
		for _, m := range f.cluster {
			h.Members = append(h.Members, grpcnet.Peer{Name: m.Name, Addr: m.Addr})
		}
	}
	return h
}

// answer handles Hello. It returns this node's description, or an error if the sender belongs to another cluster or is
// about to form a different one. A new node learns from the answer whether it is a founder.
func (f *formation) answer(_ context.Context, h grpcnet.Hello) (grpcnet.Hello, error) {
	me := f.hello()
	err := f.refusal(me, h)
	if err != nil {
		f.log.Warn("refused a node", "name", h.Node.Name, "id", h.Node.ID, "addr", h.Node.Addr, "reason", err)
		return grpcnet.Hello{}, &grpcnet.Error{Message: err.Error()}
	}
	return me, nil
}

func (f *formation) refusal(me, h grpcnet.Hello) error {
	if me.Cluster != 0 && h.Cluster != 0 && me.Cluster != h.Cluster {
		return fmt.Errorf("node %s belongs to cluster %016x, node %s to cluster %016x", h.Node.Name, h.Cluster, me.Node.Name, me.Cluster)
	}
	if me.Cluster != 0 || h.Cluster != 0 {
		return nil
	}
	if asks, here := peerNames(h.Members), peerNames(me.Members); asks != here {
		return fmt.Errorf("node %s was started with --cluster of %s, node %s with %s", h.Node.Name, asks, me.Node.Name, cmp.Or(here, "none"))
	}
	return nil
}

// clusterNumber returns the number of the cluster with these founders.
func clusterNumber(founders []grpcnet.Peer) uint64 {
	var lines []string
	for _, p := range founders {
		lines = append(lines, fmt.Sprintf("%s=%016x\n", p.Name, uint64(p.ID)))
	}
	slices.Sort(lines)
	return max(1, xxhash.Sum64String(strings.Join(lines, "")))
}

func addrIn(members []Member, name string) string {
	for _, m := range members {
		if m.Name == name {
			return m.Addr
		}
	}
	return ""
}

func peerNames(peers []grpcnet.Peer) string {
	var members []Member
	for _, p := range peers {
		members = append(members, Member{Name: p.Name})
	}
	return memberNames(members)
}

func sortedPeers(byName map[string]grpcnet.Peer) []grpcnet.Peer {
	var peers []grpcnet.Peer
	for _, p := range byName {
		peers = append(peers, p)
	}
	slices.SortFunc(peers, func(a, b grpcnet.Peer) int { return strings.Compare(a.Name, b.Name) })
	return peers
}
