package catalog

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/walle-log/walle/engine"
)

// Cluster is a cluster that clients reach by its name: another one, or this one itself.
type Cluster struct {
	Name      string
	Addresses []string // where its nodes listen for other nodes, as a statement gave them; of this cluster none
	// Number tells the cluster from all others. The name does not mean another cluster, even if that
	// one answers at the addresses: two nodes could take clients to two clusters. 0: none of its nodes
	// has been reached yet.
	Number uint64
}

// IsSelf reports whether the name means the cluster that has it in its catalog.
func (c *Cluster) IsSelf() bool { return len(c.Addresses) == 0 }

const (
	clustersMax  = 100 // each node asks each cluster from time to time
	addressesMax = 16
	addressMax   = 255 // bytes
)

// Clusters lists the clusters that have a name, in the order of their names. The caller must not change it.
func (s *Snapshot) Clusters() []Cluster { return s.clusters }

// Cluster finds a cluster by its name.
func (s *Snapshot) Cluster(name string) (Cluster, bool) {
	for _, c := range s.clusters {
		if c.Name == name {
			return c, true
		}
	}
	return Cluster{}, false
}

// Number is that of this cluster.
func (c *Catalog) Number() uint64 { return c.cfg.Number }

// CreateCluster gives another cluster a name. With connect it asks the nodes at the addresses first,
// and returns an error if none answers.
func (c *Catalog) CreateCluster(ctx context.Context, to Cluster, connect bool) error {
	if err := CheckName(to.Name); err != nil {
		return err
	}
	if len(c.Snapshot().Clusters()) >= clustersMax {
		return Invalid(fmt.Sprintf("There are %d clusters already.", clustersMax), "Drop those that are not needed.")
	}
	return c.setCluster(ctx, "", to, connect)
}

// ReaddressCluster gives a cluster new addresses. connect is as in CreateCluster.
func (c *Catalog) ReaddressCluster(ctx context.Context, to Cluster, connect bool) error {
	return c.setCluster(ctx, to.Name, to, connect)
}

// RenameCluster changes the name of a cluster.
func (c *Catalog) RenameCluster(ctx context.Context, name, to string) error {
	if err := CheckName(to); err != nil {
		return err
	}
	return c.changeCluster(ctx, &ClusterChanged{Name: name, To: Cluster{Name: to}})
}

// NameSelf gives this cluster a name, in place of the one that it may have.
func (c *Catalog) NameSelf(ctx context.Context, name string) error {
	if err := CheckName(name); err != nil {
		return err
	}
	s, err := c.Refresh(ctx)
	if err != nil {
		return err
	}
	ch := &ClusterChanged{To: Cluster{Name: name}}
	if i := slices.IndexFunc(s.Clusters(), func(o Cluster) bool { return o.IsSelf() }); i >= 0 {
		ch.Name = s.Clusters()[i].Name
	}
	return c.changeCluster(ctx, ch)
}

// DropCluster removes the name of a cluster. The sessions on it go on.
func (c *Catalog) DropCluster(ctx context.Context, name string) error {
	return c.changeCluster(ctx, &ClusterChanged{Name: name})
}

func (c *Catalog) setCluster(ctx context.Context, name string, to Cluster, connect bool) error {
	if err := checkAddresses(to.Addresses); err != nil {
		return err
	}
	// Before the question, which may take seconds.
	s, err := c.Refresh(ctx)
	if err != nil {
		return err
	}
	if _, exists := s.Cluster(to.Name); exists != (name != "") {
		why := ErrNoCluster
		if exists {
			why = ErrClusterExists
		}
		return &engine.Error{Op: "change", Kind: engine.KindInvalid, Err: why}
	}
	if connect {
		if to.Number, err = c.identify(ctx, to.Addresses); err != nil {
			return err
		}
	}
	err = c.changeCluster(ctx, &ClusterChanged{Name: name, To: to})
	if err == nil && connect {
		c.ReachCluster(ctx, to.Name) // its nodes have just answered
	}
	return err
}

// changeCluster makes a change, and waits until the other nodes that can be reached know it: a client
// may connect to any of them next.
func (c *Catalog) changeCluster(ctx context.Context, ch *ClusterChanged) error {
	if err := c.requires(ctx, VersionPlacement, "Naming other clusters"); err != nil {
		return err
	}
	if _, err := c.propose(ctx, "change", ch); err != nil {
		return err
	}
	c.spread(ctx)
	return nil
}

// spread returns once the other nodes know all changes that this one knows, or after a second. It returns
// the names of those that have not said so.
func (c *Catalog) spread(ctx context.Context) (unheard []string) {
	ctx, cancel := context.WithTimeout(ctx, directTimeout)
	defer cancel()
	s := c.Snapshot()
	var telling sync.WaitGroup
	nodes := s.Nodes()
	failed := make([]bool, len(nodes))
	for i, n := range nodes {
		switch {
		case n.ID == c.cfg.Self.ID || s.StateOf(n.ID) == NodeDropped:
		case !c.cfg.Alive(n.ID):
			failed[i] = true
		default: // a node that does not answer learns it later
			telling.Go(func() { failed[i] = c.hasReached(ctx, n.ID, s.Version()) != nil })
		}
	}
	telling.Wait()
	for i := range failed {
		if failed[i] {
			unheard = append(unheard, nodes[i].Name)
		}
	}
	return unheard
}

func checkAddresses(addresses []string) error {
	if len(addresses) > addressesMax {
		return Invalid(fmt.Sprintf("There are %d addresses.", len(addresses)), fmt.Sprintf("A cluster has at most %d. Its other nodes are found by themselves.", addressesMax))
	}
	for _, a := range addresses {
		host, port, err := net.SplitHostPort(a)
		number, bad := strconv.ParseUint(port, 10, 16)
		if err != nil || host == "" || bad != nil || number == 0 || len(a) > addressMax || strings.ContainsFunc(a, isNoAddress) {
			return Invalid(fmt.Sprintf("%q is not an address.", a), "Give host:port, as in --peer of the nodes: address = 'h1:7433,h2:7433'.")
		}
	}
	if len(addresses) == 0 {
		return Invalid("A cluster needs an address.", "Give the --peer address of one or more of its nodes: address = 'h1:7433,h2:7433'.")
	}
	return nil
}

// isNoAddress reports whether c cannot be in the name or the number of a host.
func isNoAddress(c rune) bool {
	return c <= ' ' || c == 0x7f || strings.ContainsRune(`/\"'{}@`, c)
}
