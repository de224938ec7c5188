package remote

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

const (
	clustersMax  = 100 // limited, because every node polls every cluster
	addressesMax = 16
	addressMax   = 255 // bytes
)

// Create gives another cluster a name. If connect is set, it asks the nodes at the addresses first, and returns an
// error if none answers.
func (cs *Clusters) Create(ctx context.Context, to state.Cluster, connect bool) error {
	if err := state.CheckName(to.Name); err != nil {
		return err
	}
	if len(cs.cfg.Catalog.Snapshot().Clusters()) >= clustersMax {
		return state.Invalid(fmt.Sprintf("There are %d clusters already.", clustersMax), "Drop those that are not needed.")
	}
	return cs.set(ctx, "", to, connect)
}

// Readdress gives a cluster new addresses. connect is as in Create.
func (cs *Clusters) Readdress(ctx context.Context, to state.Cluster, connect bool) error {
	return cs.set(ctx, to.Name, to, connect)
}

// Rename changes the name of a cluster.
func (cs *Clusters) Rename(ctx context.Context, name, to string) error {
	if err := state.CheckName(to); err != nil {
		return err
	}
	return cs.cfg.Catalog.Statements.ChangeCluster(ctx, &state.ClusterChanged{Name: name, To: state.Cluster{Name: to}})
}

// NameSelf gives this cluster a name, in place of the one that it may have.
func (cs *Clusters) NameSelf(ctx context.Context, name string) error {
	if err := state.CheckName(name); err != nil {
		return err
	}
	s, err := cs.cfg.Catalog.Refresh(ctx)
	if err != nil {
		return err
	}
	ch := &state.ClusterChanged{To: state.Cluster{Name: name}}
	if i := slices.IndexFunc(s.Clusters(), func(o state.Cluster) bool { return o.IsSelf() }); i >= 0 {
		ch.Name = s.Clusters()[i].Name
	}
	return cs.cfg.Catalog.Statements.ChangeCluster(ctx, ch)
}

// Drop removes the name of a cluster. Sessions that are already relayed to it continue.
func (cs *Clusters) Drop(ctx context.Context, name string) error {
	return cs.cfg.Catalog.Statements.ChangeCluster(ctx, &state.ClusterChanged{Name: name})
}

func (cs *Clusters) set(ctx context.Context, name string, to state.Cluster, connect bool) error {
	if err := checkAddresses(to.Addresses); err != nil {
		return err
	}
	// Check the name before asking the other cluster, which may take seconds.
	s, err := cs.cfg.Catalog.Refresh(ctx)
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
		if to.Number, err = cs.identify(ctx, to.Addresses); err != nil {
			return err
		}
	}
	err = cs.cfg.Catalog.Statements.ChangeCluster(ctx, &state.ClusterChanged{Name: name, To: to})
	if err == nil && connect {
		cs.Reach(ctx, to.Name) // returns quickly, since the cluster has just answered
	}
	return err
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

// isNoAddress reports whether c is invalid in a host name or an IP address.
func isNoAddress(c rune) bool {
	return c <= ' ' || c == 0x7f || strings.ContainsRune(`/\"'{}@`, c)
}
