package explore

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// claim is a writer and what its owner has asked it to do.
type claim struct {
	now      replication.Time
	writer   *replication.Writer
	proposed int   // number of groups proposed
	waiting  []int // groups without an answer
	released bool
	trimmed  bool
	config   int // index of the newest configuration that it knows
}

func (x *explorer) newClaim(i, config int) *claim {
	self := replication.NodeID(10 + i + 1)
	return &claim{now: begins, config: config, writer: replication.NewWriter(replication.WriterConfig{
		Self: self, Stream: stream, Config: x.configs[config], Claim: replication.ClaimID{Node: self, Nonce: nonceOf(i)},
		Mode: x.scope.Claims[i].Mode, Lease: x.scope.Lease, Limits: x.scope.Limits,
		Holder: replication.ClientHolder("", x.scope.Claims[i].attempt()),
	})}
}

// nonceOf is the nonce of claim i.
func nonceOf(i int) uint64 { return uint64(i + 1) }

// outcome is the result of a writer's step.
type outcome struct {
	sends  []replication.Envelope
	denied uint64              // bit set of groups that were answered as not applied
	acked  replication.EntryID // the last entry answered as applied
}

// step steps the writer, and sends the Ticks that it asks for now.
func (c *claim) step(in replication.Input, number int) (o outcome, f *Failure) {
	var out replication.Output
	c.writer.Step(c.now, in, &out)
	for range spins {
		if c.writer.Deadline() > c.now {
			c.forgetRewinds()
			o.sends = out.Sends
			return o, c.answers(&o, out.Replies, number)
		}
		c.writer.Step(c.now, replication.Tick{}, &out)
	}
	return o, failed(CheckRest, "the writer still asks for a tick after %d", spins)
}

// answers handles the writer's replies to proposals.
func (c *claim) answers(o *outcome, replies []replication.Reply, number int) *Failure {
	for _, r := range replies {
		i := slices.Index(c.waiting, int(r.Ref))
		if i < 0 {
			return failed(CheckReply, "claim %d: a second answer to append %d: %v", number+1, r.Ref, r.Outcome)
		}
		c.waiting = slices.Delete(c.waiting, i, i+1)
		switch r.Outcome {
		case replication.Applied:
			o.acked = max(o.acked, r.Last)
		case replication.NotApplied:
			o.denied |= 1 << groupBit(number, int(r.Ref))
		}
	}
	return nil
}

// propose appends the claim's next group. Each entry contains the number of its group.
func (c *claim) propose(plan Claim, number int) (outcome, *Failure) {
	group := c.proposed
	c.proposed++
	c.waiting = append(c.waiting, group)
	var payloads [][]byte
	for i := range plan.Groups[group] {
		payloads = append(payloads, []byte{byte(groupBit(number, group)), byte(i)})
	}
	return c.step(replication.Propose{Ref: uint64(group), Payloads: payloads, Deadline: replication.Never}, number)
}

// groupBit numbers a group among the groups of all claims.
func groupBit(claim, group int) int { return claim*maxGroups + group }

// ended reports whether the writer has ended and ignores all input.
func (c *claim) ended() bool {
	switch c.writer.Phase() {
	case replication.Fenced, replication.Failed, replication.Closed:
		return true
	}
	return false
}

// The method trusts reports whether the writer may serve reads under its lease now.
func (c *claim) trusts() bool { return c.writer.ValidUntil() > c.now }
