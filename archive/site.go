package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Site is where a node runs. A copy of a node has all that the original has stored, so only its site can tell them
// apart (A8). Both texts are only compared, and an empty one equals nothing.
type Site struct {
	// Home names the node's address and its data directory. It survives a reboot, but a cloned machine in a network
	// of its own has the same.
	Home string
	// Mount names the directory as the running kernel knows it. No copy has the same, but a reboot changes it.
	Mount string
}

// registration is the file in which a node of the cluster that uses an archive leaves its site.
type registration struct {
	Site
	Confirmed bool // the location was Owned, not only Unconfirmed
}

// grants returns what a node at a site may conclude from its own registration.
func (r registration) grants(here Site) Standing {
	home, mount := r.Home != "" && r.Home == here.Home, r.Mount != "" && r.Mount == here.Mount
	switch {
	case home && mount && r.Confirmed:
		return Owned
	case home || mount:
		return Unconfirmed
	}
	return Foreign
}

func (r Root) sites() string { return r.Cluster + "/sites/" }

func (r Root) sitePath(n replication.NodeID) string {
	return fmt.Sprintf("%s%016x", r.sites(), uint64(n))
}

// registration returns that of a node; the zero value if it is missing or damaged.
func (r Root) registration(ctx context.Context, n replication.NodeID) (found registration, err error) {
	data, err := r.Store.Get(ctx, r.sitePath(n))
	if errors.Is(err, fs.ErrNotExist) || err == nil && json.Unmarshal(data, &found) != nil {
		return registration{}, nil
	}
	return found, err
}

func (r Root) register(ctx context.Context, n replication.NodeID, own registration) error {
	data, _ := json.Marshal(own) // it has only plain fields
	return r.Store.Put(ctx, r.sitePath(n), append(data, '\n'))
}

// registered lists the nodes that have a registration.
func (r Root) registered(ctx context.Context) (nodes []replication.NodeID, err error) {
	sizes, err := r.Store.ListAfter(ctx, r.sites(), "")
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		if id, err := strconv.ParseUint(name, 16, 64); err == nil {
			nodes = append(nodes, replication.NodeID(id))
		}
	}
	return nodes, err
}

// UnregisterExcept removes the registrations of all other nodes. Their disks then give no right to the archive.
func (r Root) UnregisterExcept(ctx context.Context, keep ...replication.NodeID) error {
	nodes, err := r.registered(ctx)
	if err != nil {
		return err
	}
	for _, n := range state.Except(nodes, keep) {
		if err := r.Store.Remove(ctx, r.sitePath(n)); err != nil {
			return err
		}
	}
	return nil
}

// Unconfirmed reports whether the cluster that has used the archive last may have been a clone. Such a cluster leaves no
// note of its drops, or of a move to another location.
func (r Root) Unconfirmed(ctx context.Context) (bool, error) {
	nodes, err := r.registered(ctx)
	for _, n := range nodes {
		if found, err := r.registration(ctx, n); err != nil || !found.Confirmed {
			return err == nil, err
		}
	}
	return false, err
}
