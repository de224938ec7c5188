package node

import (
	"time"

	"github.com/walle-log/walle/replication"
)

// audiencePeriod is how long a replica must have had no reader before its writer may delay telling it of commits.
const audiencePeriod = time.Second

// audience tracks whether a replica has readers: see replication.Readers. Progress.mu guards it.
type audience struct {
	replica *replica // nil for a copy that is set aside
	seen    bool     // a reader has come in this period
	absent  bool     // no reader came for a whole period, and none has come since

	// When a reader last arrived after an absence, the writer may have been holding back the commit of the entries up
	// to the field delayed. By delayedUntil, the writer has sent that commit in any case.
	delayed      replication.EntryID
	delayedUntil replication.Time
}

// BeginRead announces a reader. If the replica has had none for a while, Commit may be up to replication.UnreadDelay
// behind the writer. In that case BeginRead returns a positive duration, and the reader should wait at most that long
// for Commit to reach the returned entry. That usually takes one round trip.
func (p *Progress) BeginRead() (entry replication.EntryID, wait time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.noteReaderLocked()
	a := &p.audience
	if p.Commit() >= a.delayed {
		return 0, 0
	}
	return a.delayed, a.delayedUntil.Sub(a.replica.shard.node.config.Clock.Now())
}

// noteReaderLocked ends an absence of readers.
func (p *Progress) noteReaderLocked() {
	a := &p.audience
	a.seen = true
	if !a.absent {
		return
	}
	r, s := a.replica, a.replica.shard
	a.absent, a.delayed, a.delayedUntil = false, p.Flush(), s.node.config.Clock.Now().Add(replication.UnreadDelay)
	s.inbox.putCall(func() {
		if !r.gone {
			s.step(&r.slot, replication.Readers{Present: true})
		}
	})
}

// endPeriod starts a new period, and reports whether the one that has ended is the first without a reader. A reader
// that still waits for a change counts as present.
func (p *Progress) endPeriod() (left bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	a := &p.audience
	left = !a.absent && !a.seen && p.changed == nil
	a.absent, a.seen = a.absent || left, false
	return left
}

// checkAudience tells r when its readers have left. It runs before r takes the message e, so an idle replica needs no timer.
func (s *shard) checkAudience(r *replica, e *replication.Envelope) {
	if s.now < r.audienceAt || e.From == s.node.config.Self || r.stream == replication.SystemStream {
		return
	}
	if _, appends := e.Msg.(replication.Append); !appends {
		return
	}
	r.audienceAt = s.now.Add(audiencePeriod)
	if r.progress.endPeriod() {
		s.stepMachine(&r.slot, replication.Readers{Present: false})
	}
}
