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

	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

func (r Root) sites() string { return r.Cluster + "/sites/" }

func (r Root) sitePath(n replication.NodeID) string {
	return fmt.Sprintf("%s%016x", r.sites(), uint64(n))
}

// registration returns the registration of node n, or the zero value if it is missing or damaged.
func (r Root) registration(ctx context.Context, n replication.NodeID) (found timeline.Registration, err error) {
	data, err := r.Store.Get(ctx, r.sitePath(n))
	if errors.Is(err, fs.ErrNotExist) || err == nil && json.Unmarshal(data, &found) != nil {
		return timeline.Registration{}, nil
	}
	return found, err
}

func (r Root) register(ctx context.Context, n replication.NodeID, own timeline.Registration) error {
	data, _ := json.Marshal(own) // it has only plain fields
	return r.Store.Put(ctx, r.sitePath(n), append(data, '\n'))
}

// registered lists the nodes that have a registration.
func (r Root) registered(ctx context.Context) (nodes []replication.NodeID, err error) {
	sizes, err := r.listAll(ctx, r.sites())
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		if id, err := strconv.ParseUint(name, 16, 64); err == nil {
			nodes = append(nodes, replication.NodeID(id))
		}
	}
	return nodes, err
}

// UnregisterExcept removes the registrations of all nodes that are not listed in keep. The disks of those nodes then
// give no right to the archive.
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

// metaMount is the key under which a node saves its Site.Mount on its own disk. If the saved value still matches, the
// disk is not a snapshot, so its catalog cannot have missed a move of the archive. The recovery of a Foreign cluster
// has no other way to tell, because such a cluster cannot register its sites in the archive.
const metaMount = "archive-mount"

// saveMount saves the node's Site.Mount. A failure is ignored: a later recovery then asks the operator.
func (s *Service) saveMount() {
	if mount := s.cfg.Site.Mount; mount != "" && !s.isAtSavedMount() {
		_ = s.cfg.Meta.SetMeta(metaMount, []byte(mount))
	}
}

func (s *Service) isAtSavedMount() bool {
	saved, ok, err := s.cfg.Meta.Meta(metaMount)
	return err == nil && ok && string(saved) == s.cfg.Site.Mount
}
