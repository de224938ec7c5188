package engine

import (
	"context"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// damageOf returns a member's description of what is wrong with its replica.
func (e *Engine) damageOf(ctx context.Context, member replication.NodeID, id replication.StreamID) string {
	if member == e.cfg.Self {
		return e.damageHere(id)
	}
	ctx, cancel := context.WithTimeout(ctx, e.cfg.QuestionTimeout)
	defer cancel()
	why, err := e.cfg.Peers.Call(ctx, member, rpc.Damage, rpc.Encode(id))
	if err != nil || len(why) == 0 {
		return "damaged"
	}
	return string(why)
}

// Quarantined returns why the replica on this node takes no part in its stream; nil if it does, or if there is none.
func (e *Engine) Quarantined(id replication.StreamID) error { return e.node.Quarantined(id) }

func (e *Engine) damageHere(id replication.StreamID) string {
	if why := e.node.Quarantined(id); why != nil {
		return why.Error()
	}
	return ""
}

// serveDamage answers rpc.Damage.
func (e *Engine) serveDamage(_ context.Context, request []byte) ([]byte, error) {
	return []byte(e.damageHere(rpc.Decode[replication.StreamID](request)[0])), nil
}
