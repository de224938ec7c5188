package backup

import (
	"context"
	"fmt"
)

// copyLocal continues a stream's backup while the stream's archive is unreadable, which is when new entries need a
// backup most. It reports whether it succeeded. It can succeed only if earlier runs have saved all entries that were
// evicted from the nodes.
//
// The cluster then treats the evicted entries as trimmed, and the backup's own files tell where the stream begins.
func (c *copier) copyLocal(ctx context.Context, previous *stream) bool {
	trimmed, known := c.run.bases[c.key()]
	if !known || previous == nil || previous.Unread {
		return false
	}
	local := *c
	local.local = true
	if local.copyAll(ctx) != nil || local.keepTrimmed(ctx, previous) != nil || local.Base.ID > max(trimmed, previous.Base.ID) {
		return false
	}
	c.stream, c.Trimmed = local.stream, 0
	c.run.warn(fmt.Sprintf("stream %q: its archive cannot be read, but earlier backups have all entries that have left the nodes", c.Name))
	return true
}
