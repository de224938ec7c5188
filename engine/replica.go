package engine

import (
	"context"
	"errors"

	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// This file is for packages that keep something of their own beside each replica, such as an index.

// Progress returns how much of a stream the replica on this node holds. ok is false if there is no replica, or if it
// is damaged.
func (e *Engine) Progress(id replication.StreamID) (p *node.Progress, ok bool) {
	return e.node.Progress(id)
}

// ReadWithin is Read for a caller that has the stream's bounds from Readable, and reads several runs within them.
func (e *Engine) ReadWithin(req ReadRequest, bounds Bounds) Scanner { return e.newScanner(req, bounds) }

// CallMember calls a method on the other members of a stream, one after another, until one answers. Each member gets
// the question timeout. Like a read, CallMember leaves out members whose replicas are void.
func (e *Engine) CallMember[Answer any](ctx context.Context, id replication.StreamID, config replication.Configuration,
	call rpc.Prepared[Answer]) (Answer, error) {
	failed := errors.New("the stream has no other member")
	members := e.otherMembers(e.newest(id, config))
	for i, member := range members {
		if failed = e.refuseVoid(ctx, member, id); failed != nil {
			continue
		}
		limited, cancel := progress.WithTimeout(ctx, e.Patience.question())
		answer, err := call.Call(limited, e.cfg.Peers, member)
		if limited.Err() != nil && ctx.Err() == nil && e.responders.prefersFirst(members[i:]) {
			e.responders.passOver(member)
		}
		cancel()
		failed = FromPeer(err)
		if err == nil || ctx.Err() != nil {
			return answer, failed
		}
	}
	var none Answer
	return none, failed
}
