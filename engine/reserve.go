package engine

import (
	"context"

	"github.com/walle-log/walle/replication"
)

// reserver is the Writer of the claims that Reserve makes.
const reserver = "DROP or RENAME"

// Reserve claims a stream only to keep writers away from it for a moment. The lease is short, in case this node fails.
// With NoWait it is a node's own claim, which nobody sees as the writer. With Force it is not, because the lease of the
// fenced writer is only known by the claim that waits for it: see replication.Statuses.FencedLease.
func (e *Engine) Reserve(
	ctx context.Context, id replication.StreamID, config replication.Configuration, mode Mode, elected func(),
) (*Claim, error) {
	return e.Claim(ctx, ClaimRequest{
		Stream: id, Config: config, Mode: mode, Lease: e.Patience.question(), Writer: reserver, Elected: elected,
		internal: mode != Force,
	})
}
