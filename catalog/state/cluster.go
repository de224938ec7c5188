package state

import (
	"errors"
	"slices"
	"strings"

	"github.com/walle-log/walle/engine/api"
)

// ClusterChanged adds, changes, renames or removes an item in the catalog's list of named clusters. A client can ask
// for a cluster by such a name, and its node then relays the session to that cluster.
type ClusterChanged struct {
	Name string // the name of the item to change; "" adds an item
	// To is the item's new value. If To.Name is empty, the item is removed. If To.Addresses is nil, the item keeps its
	// addresses and its Number.
	To Cluster
	// Found means that the change comes from a node, not from a SQL statement: the node has reached the cluster, and
	// reports the cluster's Number. Such a change has no effect if the cluster's addresses have changed meanwhile, or
	// if its Number is already known.
	Found bool
}

func (*ClusterChanged) kind() byte { return 8 }

// These errors say why a ClusterChanged was refused. Test for them with errors.Is.
var (
	ErrNoCluster     = errors.New("there is no cluster of this name")
	ErrClusterExists = errors.New("there is a cluster of this name")
)

func (f *Fold) changeCluster(c *ClusterChanged) Outcome {
	refused := func(why error) Outcome {
		return Outcome{Err: &api.Error{Op: "change", Kind: api.KindInvalid, Err: why}}
	}
	old, known := f.now.Cluster(c.Name)
	if c.Name != "" && !known {
		return refused(ErrNoCluster)
	}
	if _, taken := f.now.Cluster(c.To.Name); taken && c.To.Name != c.Name {
		return refused(ErrClusterExists)
	}
	if c.Found && (old.Number != 0 || !slices.Equal(old.Addresses, c.To.Addresses)) {
		return Outcome{}
	}
	to := c.To
	if to.Addresses == nil {
		to.Addresses, to.Number = old.Addresses, old.Number
	}
	clusters := slices.DeleteFunc(slices.Clone(f.now.clusters), func(o Cluster) bool { return o.Name == c.Name })
	if to.Name != "" {
		clusters = append(clusters, to)
		slices.SortFunc(clusters, func(a, b Cluster) int { return strings.Compare(a.Name, b.Name) })
	}
	f.now.clusters = clusters
	return Outcome{}
}

// Cluster is an item in the list of named clusters. The name may stand for another cluster, or for the local one.
type Cluster struct {
	Name      string
	Addresses []string // the peer addresses of its nodes, as a statement gave them; empty for this cluster
	// Number identifies the cluster, and is 0 until one of its nodes has been reached. After that, another cluster
	// that answers at the same addresses is refused. Otherwise two nodes could relay the same name to different
	// clusters.
	Number uint64
}

// IsSelf reports whether the name refers to the local cluster.
func (c *Cluster) IsSelf() bool { return len(c.Addresses) == 0 }

// Clusters lists the clusters that have a name, in the order of their names. The caller must not change the slice.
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
