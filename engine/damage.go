package engine

import (
	"context"
	"encoding/binary"

	"github.com/walle-log/walle/replication"
)

// methodDamage asks a member why its replica is quarantined:
//
//	request  | stream 8 |      answer  | text |
const methodDamage = callPrefix + "damage"

// damageOf returns a member's description of what is wrong with its replica.
func (e *Engine) damageOf(ctx context.Context, member replication.NodeID, id replication.StreamID) string {
	if member == e.cfg.Self {
		return e.damageHere(id)
	}
	ctx, cancel := context.WithTimeout(ctx, e.cfg.QuestionTimeout)
	defer cancel()
	why, err := e.cfg.Peers.Call(ctx, member, methodDamage, binary.BigEndian.AppendUint64(nil, uint64(id)))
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
