package slots

import (
	"context"
	"errors"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// A group may be too large for a session to keep in memory, so a second scan finds where groups begin and end.

// borders returns the request for a scan that looks for the boundaries of groups, and reads no data.
func (c *cursor) borders(from replication.EntryID) engine.ReadRequest {
	return engine.ReadRequest{Stream: c.stream.ID, Config: c.stream.Config, From: from, NoData: true, Few: 256}
}

// lastOfGroup returns the last entry of the group that continues beyond the given committed entry. A group commits as a
// whole, so lastOfGroup waits at most until this node has heard of the commit.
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

// WholeGroups implements logical.Source. It rounds the given entry down to the end of a group. The slot's own position
// counts as such an end.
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
	case ok && failed.Kind == engine.KindTrimmed: // the slot's next entry is trimmed, so rounding down would leave the slot lost
		return entry, c.confirmTrim(ctx, failed.First)
	case err != nil:
		return 0, c.streamError(err)
	}
	return first - 1, nil
}
