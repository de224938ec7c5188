package archiver

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/replication"
)

// A store charges for requests, and an upload takes about 15 of them, however few entries it has. With a tiny local
// limit, any role that owns a stream could make the nodes upload without a pause. So small writes are paced. A small
// write is an object that is not full, or a record without a new object. The entries just stay on the members a little
// longer.

const (
	// paceTicks is the time between two small writes of a payer that has used up its burst.
	paceTicks = 10
	// A burst is the number of small writes that a payer may make without a pause. An ordinary role gets roleBurst,
	// and each stream of a superuser gets superuserBurst.
	roleBurst, superuserBurst = 10, 200
	// overdueTicks is the age at which an entry is uploaded regardless of pacing. Without it, a role with thousands of
	// quiet streams would fall far behind.
	overdueTicks = 3600
)

// payer is the unit whose small writes are paced: an ordinary role with all its streams, or one stream of a superuser.
type payer struct {
	role   rights.OID
	stream replication.StreamID
}

// pacer spaces the small writes of one node. Any goroutine may use it.
type pacer struct {
	every time.Duration

	mu   sync.Mutex          // guards paid
	paid map[payer]time.Time // when each payer regains its full burst
}

// credit returns the time that a whole burst costs.
func (p *pacer) credit(who payer) time.Duration {
	if who.stream != 0 {
		return superuserBurst * p.every
	}
	return roleBurst * p.every
}

func (p *pacer) allows(who payer) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Until(p.paid[who]) <= p.credit(who)-p.every
}

// charge counts a small write against a payer. It caps the payer's debt, because a thousand overdue writes would
// otherwise stop the role for three hours.
func (p *pacer) charge(who payer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(p.paid, func(_ payer, at time.Time) bool { return at.Before(now) })
	p.paid[who] = now.Add(min(max(0, p.paid[who].Sub(now))+p.every, p.credit(who)+visitsAtOnce*p.every))
}

func (v *visit) payer() payer {
	owner := v.stream.Access.Owner
	if actor, ok := v.snapshot.Rights().Actor(owner); ok && !actor.Super() {
		return payer{role: owner}
	}
	return payer{stream: v.id}
}

// pacedRecord writes the stream's record, unless the pacer defers that write. Each TRIM needs a new record, so without
// pacing a role could cause any number of writes. A record for objects that this run has written is never deferred.
//
// The role's other streams could use up its whole allowance, and so defer this record for ever. That would block the
// stream's evictions and moves. It would also break restores: the objects of a trim are deleted after
// archive_delete_after, and a restore fails if the record still includes them. So each stream may write an occasional
// record regardless of the pacer, at an interval well below archive_delete_after.
func (v *visit) pacedRecord(ctx context.Context) error {
	if v.worked || v.isRecorded() {
		return v.record(ctx)
	}
	ownTurn := time.Since(v.plan.recorded) >= min(overdueTicks*v.cfg.Tick, v.snapshot.Archive().Grace()/4)
	if !ownTurn && !v.pace.allows(v.payer()) {
		return nil
	}
	err := v.record(ctx)
	if v.worked {
		v.plan.recorded = time.Now()
		v.pace.charge(v.payer())
	}
	return err
}
