package engine

import (
	"errors"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Ending is the reason why a claim has ended, as far as the protocol knows.
type Ending uint8

const (
	EndedHere        Ending = iota // this node has ended the claim while its lease was valid
	EndedBySuccessor               // the same program has claimed again with its token
	EndedByForce                   // another claim has fenced it while its lease was valid
	EndedByRecovery                // the stream was recovered after the lease had lapsed
	EndedUnrenewed                 // the lease has lapsed, and its holder had not asked for a renewal
	EndedUnanswered                // the lease has lapsed, since no majority granted a renewal in time
)

// Ending says why the claim has ended. Call it after Lost is closed.
func (c *Claim) Ending() Ending {
	fence, fenced := errors.AsType[*node.ClaimError](c.writer.Err())
	switch s := c.writer.Status(); {
	case fenced && fence.Reason == replication.RefusedStale:
		return EndedBySuccessor
	case fenced && fence.Reason == replication.RefusedConfig:
		return EndedByRecovery
	case s.LapsedAt != 0 && s.RenewalDue < s.LapsedAt:
		return EndedUnanswered
	case s.LapsedAt != 0:
		return EndedUnrenewed
	case fenced:
		return EndedByForce
	}
	return EndedHere
}
