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
// The claim is marked as internal, so that it is not reported as the stream's writer. A claim with Force is the
// exception. The members report the lease of a fenced writer only through the claim that waits for that lease, so that
// claim has to be visible: see replication.Statuses.FencedLease.
func (e *Engine) Reserve(
	ctx context.Context, id replication.StreamID, config replication.Configuration, mode Mode, elected func(),
) (*Claim, error) {
	return e.Claim(ctx, ClaimRequest{
		Stream: id, Config: config, Mode: mode, Lease: e.Patience.question(), Writer: reserver, Elected: elected,
		internal: mode != Force,
	})
}
