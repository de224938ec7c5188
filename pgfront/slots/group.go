package slots

import (
	"context"
	"errors"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// A group may be larger than what a session can keep in memory, so its borders are found by a second scan.

// borders returns the request for such a scan.
func (c *cursor) borders(from replication.EntryID) engine.ReadRequest {
	return engine.ReadRequest{Stream: c.stream.ID, Config: c.stream.Config, From: from, NoData: true, Few: 256}
}

// lastOfGroup returns the end of the group that goes on after a committed entry. A group is committed as a whole, so
// this waits at most until this node has heard of that.
func (c *cursor) lastOfGroup(ctx context.Context, after replication.EntryID) (replication.EntryID, error) {
	req := c.borders(after + 1)
	req.Follow = true
	scan, err := c.manager.Cluster.Engine.Read(ctx, req)
	if err != nil {
		return 0, c.streamError(err)
	}
	defer scan.Close()
	for scan.Next(ctx) {
		if e := scan.Entry(); e.GroupEnd {
			return e.ID, nil
		}
	}
	return 0, c.streamError(scan.Err())
}

// WholeGroups is logical.Source's. The slot's own position counts as the end of a group.
func (c *cursor) WholeGroups(ctx context.Context, entry replication.EntryID) (replication.EntryID, error) {
	position := c.after
	if c.reader != nil {
		position = max(position, c.reader.Position())
	}
	if entry <= position {
		return entry, nil
	}
	first, err := c.manager.Cluster.Engine.Limits.FirstOfGroup(ctx, c.borders(position+1), entry+1)
	switch failed, ok := errors.AsType[*engine.Error](err); {
	case ok && failed.Kind == engine.KindTrimmed: // the slot is lost unless it goes on to entry
		return entry, c.confirmTrim(ctx, failed.First)
	case err != nil:
		return 0, c.streamError(err)
	}
	return first - 1, nil
}
