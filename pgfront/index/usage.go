package index

import (
	"context"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/quota"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/replication"
)

// inTurnsOfOwner implements keys.Definition.InTurns. It charges the processor time to the role that currently owns
// the stream.
func (r *Registry) inTurnsOfOwner(ctx context.Context, stream replication.StreamID) (_ context.Context, done func()) {
	d, exists := r.cfg.Catalog.Snapshot().StreamByID(stream)
	turns := r.cfg.Turns.NewBackgroundTaker(turn.Role(d.Access.Owner))
	turns.Take(ctx)
	return turn.With(ctx, turns), func() {
		turns.Rest()
		if exists {
			r.cfg.Usage.Role(d.Access.Owner).Indexed(turns.Computed())
		}
	}
}

// Sizes implements quota.IndexSizer.
func (r *Registry) Sizes(ctx context.Context, node replication.NodeID, streams []state.Desc) []quota.IndexSize {
	var indexed []replication.StreamID
	for _, d := range streams {
		if d.Indexes != nil {
			indexed = append(indexed, d.ID)
		}
	}
	sizes := make([]quota.IndexSize, len(streams))
	if indexed == nil {
		return sizes
	}
	report, _ := r.ask(ctx, node, indexed) // nil after an error
	for i := range streams {
		sizes[i] = r.sizeOf(&streams[i], report)
	}
	return sizes
}

// sizeOf returns the size of a stream's indexes for the quota. It excludes trimmed entries, so that a trim always
// frees quota. Identical indexes share their files, so only the oldest of them counts.
func (r *Registry) sizeOf(d *state.Desc, report Report) (size quota.IndexSize) {
	var seen []uint64
	for i, x := range r.Of(d) {
		if slices.Contains(seen, x.Fingerprint) {
			continue
		}
		seen = append(seen, x.Fingerprint)
		p := report[d.Indexes[i].ID]
		size.All += int64(p.Bytes - p.Trimmed)
		if !d.Indexes[i].Exempt {
			size.Counted += int64(p.Bytes - p.Trimmed - p.Evicted)
		}
	}
	return size
}
