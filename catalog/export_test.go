package catalog

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// AnnounceOther writes a node into the catalog as that node would.
func (c *Catalog) AnnounceOther(ctx context.Context, n state.Node) error {
	_, err := c.propose(ctx, "announce", &state.NodeAnnounced{Node: n})
	return err
}

// DropChange returns the entry that drops a stream.
func DropChange(d state.Desc) []byte {
	return state.EncodeChange(state.VersionNewest, 1, &state.StreamDropped{ID: d.ID})
}

// CreateChange returns the entry that creates a stream with the name and the members of d.
func CreateChange(d state.Desc) []byte {
	return state.EncodeChange(state.VersionNewest, 1, &state.StreamCreated{Name: d.Name, Members: d.Config.Members, Lease: state.LeaseDefault})
}

// RetainBy trims a stream as a pass does that began when the stream had description d.
func (c *Catalog) RetainBy(ctx context.Context, d state.Desc) error { return c.trimStream(ctx, d) }

// Copied reports whether this node would let the old members of a configuration leave.
func (c *Catalog) Copied(config replication.Configuration, reports map[replication.NodeID]replication.Report, point replication.EntryID) bool {
	return (&mover{catalog: c}).copied(config, reports, point)
}

// EndChange lets the old members of a stream leave, whatever the new ones have.
func (c *Catalog) EndChange(ctx context.Context, d state.Desc) {
	(&mover{catalog: c}).decide(ctx, d, d.Config.Members)
}

// MoveChange returns the entry that begins to move the catalog.
func MoveChange(from replication.Configuration, to []replication.NodeID) []byte {
	return state.EncodeChange(state.VersionNewest, 1, &state.StreamMoved{ID: replication.SystemStream, From: from.Number, Members: to, Old: from.Members})
}

// ToldSystem returns the configuration of the system stream that this node tells others.
func (c *Catalog) ToldSystem() replication.Configuration {
	info, _ := state.DecodeSystemInfo(c.serveSystem())
	return info.Config
}

// EmptySaved returns the saved form of a catalog without any change.
func EmptySaved(founders []state.Node) []byte { return state.NewFold(founders).Encode() }

// Passes returns a function that makes the next pass of retention. With check, it is the one in checkEvery for the first stream.
func (c *Catalog) Passes(ctx context.Context) func(check bool) {
	var last pass
	return func(check bool) {
		if last.number = 0; check {
			last.number = checkEvery - 1
		}
		last = c.trimStreams(ctx, last)
	}
}
