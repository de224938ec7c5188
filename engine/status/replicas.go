package status

import (
	"context"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// Replica is the state of one member's replica of a stream.
type Replica struct {
	Node    replication.NodeID
	Reached bool   // false if it did not answer; then Status is zero
	Hosted  bool   // false if it holds no replica, or a damaged one
	Damage  string // why its replica is quarantined; "" if it is not
	Status  replication.Status
}

// Replicas asks every node that has a replica for the state of its replica, and returns the answers in the
// order of the configuration. It returns within Config.Timeout, even if members
// hang.
func (in *Inspector) Replicas(ctx context.Context, id replication.StreamID, config replication.Configuration) ([]Replica, error) {
	config = in.cfg.Newest(id, config)
	answers := in.cfg.Ask(ctx, id, config, replication.Probe{}, true)
	if ctx.Err() != nil || in.cfg.Closing.Err() != nil {
		return nil, in.cfg.Ended(ctx, "status", id)
	}
	nodes := config.Nodes()
	list := make([]Replica, len(nodes))
	for i, m := range nodes {
		list[i].Node = m
		switch a := answers[m].Msg.(type) {
		case replication.Status:
			list[i].Reached, list[i].Hosted, list[i].Status = true, true, a
		case replication.Refused:
			list[i].Reached = true
			if a.Reason == replication.RefusedDamaged {
				list[i].Damage = in.damageOf(ctx, m, id)
			}
		}
	}
	return list, nil
}

// Answering returns the members whose replicas answer. It returns as soon as they are a
// majority, and at the latest when ctx ends or after Config.Timeout.
func (in *Inspector) Answering(ctx context.Context, id replication.StreamID, config replication.Configuration) []replication.NodeID {
	var members []replication.NodeID
	for m, a := range in.cfg.Ask(ctx, id, in.cfg.Newest(id, config), replication.Probe{}, false) {
		if _, ok := a.Msg.(replication.Status); ok {
			members = append(members, m)
		}
	}
	return members
}

// damageCall asks why a replica is quarantined. The answer is empty if it is not.
var damageCall = rpc.Declare[replication.StreamID, string]("engine/damage", rpc.Word, rpc.Text)

// damageOf returns a member's description of what is wrong with its replica.
func (in *Inspector) damageOf(ctx context.Context, member replication.NodeID, id replication.StreamID) string {
	if member == in.cfg.Self {
		return in.damageHere(ctx, id)
	}
	ctx, cancel := context.WithTimeout(ctx, in.cfg.Timeout())
	defer cancel()
	why, err := damageCall.Call(ctx, in.cfg.Peers, member, id)
	if err != nil || why == "" {
		return "damaged"
	}
	return why
}

func (in *Inspector) damageHere(_ context.Context, id replication.StreamID) string {
	if why := in.cfg.Node.Quarantined(id); why != nil {
		return why.Error()
	}
	return ""
}

// WallCall asks for a node's time of day, in µs since 1970. Package engine answers it, and uses it for retention.
var WallCall = rpc.Declare[WallRequest, replication.Time]("engine/wall", codeWallRequest, rpc.Word)

// WallRequest is the request of WallCall.
type WallRequest struct {
	// AgeMicros, unless it is nil, asks for a time from which the caller can safely subtract that age to get a cutoff
	// for retention. That time is earlier than the time of day if the age reaches back to backdated entries.
	AgeMicros *int64
}

func codeWallRequest(c *rpc.Coder, r *WallRequest) { rpc.Optional(rpc.Word[int64])(c, &r.AgeMicros) }

// Responds reports whether the process of another node answers before ctx ends. Unlike a question about a stream,
// this does not wait for the goroutine that owns the stream.
func (in *Inspector) Responds(ctx context.Context, to replication.NodeID) bool {
	_, err := WallCall.Call(ctx, in.cfg.Peers, to, WallRequest{})
	return err == nil
}
