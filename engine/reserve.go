package engine

import (
	"context"

	"github.com/walle-log/walle/replication"
)

// reserver is the Writer of the claims that Reserve makes.
const reserver = "DROP or RENAME"

// Reserve claims a stream only to keep writers away from it for a moment. The lease is short, in case this node
// fails.
//
// With NoWait, the claim is marked as a node's own, so nobody sees it as the writer. With Force it is not marked so,
// because the fenced writer's lease shows only through the claim that waits for it: see
// replication.Statuses.FencedLease.
func (e *Engine) Reserve(
	ctx context.Context, id replication.StreamID, config replication.Configuration, mode Mode, elected func(),
) (*Claim, error) {
	return e.Claim(ctx, ClaimRequest{
		Stream: id, Config: config, Mode: mode, Lease: e.Patience.question(), Writer: reserver, Elected: elected,
		internal: mode != Force,
	})
}
