package catalog

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

const (
	clustersMax  = 100 // each node asks each cluster from time to time
	addressesMax = 16
	addressMax   = 255 // bytes
)

// Number is that of this cluster.
func (c *Catalog) Number() uint64 { return c.cfg.Number }

// CreateCluster gives another cluster a name. With connect it asks the nodes at the addresses first,
// and returns an error if none answers.
func (c *Catalog) CreateCluster(ctx context.Context, to state.Cluster, connect bool) error {
	if err := state.CheckName(to.Name); err != nil {
		return err
	}
	if len(c.Snapshot().Clusters()) >= clustersMax {
		return state.Invalid(fmt.Sprintf("There are %d clusters already.", clustersMax), "Drop those that are not needed.")
	}
	return c.setCluster(ctx, "", to, connect)
}

// ReaddressCluster gives a cluster new addresses. connect is as in CreateCluster.
func (c *Catalog) ReaddressCluster(ctx context.Context, to state.Cluster, connect bool) error {
	return c.setCluster(ctx, to.Name, to, connect)
}

// RenameCluster changes the name of a cluster.
func (c *Catalog) RenameCluster(ctx context.Context, name, to string) error {
	if err := state.CheckName(to); err != nil {
		return err
	}
	return c.changeCluster(ctx, &state.ClusterChanged{Name: name, To: state.Cluster{Name: to}})
}

// NameSelf gives this cluster a name, in place of the one that it may have.
func (c *Catalog) NameSelf(ctx context.Context, name string) error {
	if err := state.CheckName(name); err != nil {
		return err
	}
	s, err := c.Refresh(ctx)
	if err != nil {
		return err
	}
	ch := &state.ClusterChanged{To: state.Cluster{Name: name}}
	if i := slices.IndexFunc(s.Clusters(), func(o state.Cluster) bool { return o.IsSelf() }); i >= 0 {
		ch.Name = s.Clusters()[i].Name
	}
	return c.changeCluster(ctx, ch)
}

// DropCluster removes the name of a cluster. The sessions on it go on.
func (c *Catalog) DropCluster(ctx context.Context, name string) error {
	return c.changeCluster(ctx, &state.ClusterChanged{Name: name})
}

func (c *Catalog) setCluster(ctx context.Context, name string, to state.Cluster, connect bool) error {
	if err := checkAddresses(to.Addresses); err != nil {
		return err
	}
	// Before the question, which may take seconds.
	s, err := c.Refresh(ctx)
	if err != nil {
		return err
	}
	if _, exists := s.Cluster(to.Name); exists != (name != "") {
		why := state.ErrNoCluster
		if exists {
			why = state.ErrClusterExists
		}
		return &engine.Error{Op: "change", Kind: engine.KindInvalid, Err: why}
	}
	if connect {
		if to.Number, err = c.identify(ctx, to.Addresses); err != nil {
			return err
		}
	}
	err = c.changeCluster(ctx, &state.ClusterChanged{Name: name, To: to})
	if err == nil && connect {
		c.ReachCluster(ctx, to.Name) // its nodes have just answered
	}
	return err
}

// changeCluster makes a change, and waits until the other nodes that can be reached know it: a client
// may connect to any of them next.
func (c *Catalog) changeCluster(ctx context.Context, ch *state.ClusterChanged) error {
	if err := c.requires(ctx, state.VersionPlacement, "Naming other clusters"); err != nil {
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
		case n.ID == c.cfg.Self.ID || s.StateOf(n.ID) == state.NodeDropped:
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
		return state.Invalid(fmt.Sprintf("There are %d addresses.", len(addresses)), fmt.Sprintf("A cluster has at most %d. Its other nodes are found by themselves.", addressesMax))
	}
	for _, a := range addresses {
		host, port, err := net.SplitHostPort(a)
		number, bad := strconv.ParseUint(port, 10, 16)
		if err != nil || host == "" || bad != nil || number == 0 || len(a) > addressMax || strings.ContainsFunc(a, isNoAddress) {
			return state.Invalid(fmt.Sprintf("%q is not an address.", a), "Give host:port, as in --peer of the nodes: address = 'h1:7433,h2:7433'.")
		}
	}
	if len(addresses) == 0 {
		return state.Invalid("A cluster needs an address.", "Give the --peer address of one or more of its nodes: address = 'h1:7433,h2:7433'.")
	}
	return nil
}

// isNoAddress reports whether c cannot be in the name or the number of a host.
func isNoAddress(c rune) bool {
	return c <= ' ' || c == 0x7f || strings.ContainsRune(`/\"'{}@`, c)
}
