package backup

import (
	"context"
	"fmt"
)

// copyLocal continues a stream's backup while its archive cannot be read, and reports whether it has. That is when new
// entries need a backup most. It works if earlier runs have saved all entries that have left the nodes.
//
// The cluster then pretends that the evicted entries are trimmed, and the backup's own files tell where the stream begins.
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
