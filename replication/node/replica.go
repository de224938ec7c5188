package node

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// replica is a replication.Replica, together with the data that the node keeps for it. Only the shard's owner touches
// it, except for the fields progress and disk.
type replica struct {
	shard    *shard
	stream   replication.StreamID
	disk     diskMark // used by the disk goroutine
	machine  replication.Replica
	progress Progress
	slot     slot
	gone     bool // stopped; late reports of the disk must not reach a new replica of the stream

	// The field gaps holds the gaps that are durable. The field later holds the gaps of the writes that are not
	// durable yet, oldest first.
	gaps  []replication.Gap
	later []writtenState

	audienceAt replication.Time // when to check next whether the replica still has readers
	nearnessAt replication.Time // when the machine is next told the Nearness
	blockedBy  demand           // the write that did not fit on the disk, if any: see admit

	// A copy that is set aside has no machine. Each of its reads and writes uses a stand-in instead: a replica value
	// that is marked as gone, and has one of these two fields set.
	durable chan struct{}         // closed when the write is synced
	fetch   *replication.Envelope // the request that the read answers
}

// writtenState describes the state that a replica has from write seq on.
type writtenState struct {
	seq  uint64
	gaps []replication.Gap
	lazy bool // nothing waits for it, so an idle disk never syncs it
}

func newReplica(s *shard, stream replication.StreamID, m *replication.Replica, gaps []replication.Gap) *replica {
	r := &replica{shard: s, stream: stream, machine: *m}
	r.setGaps(gaps)
	r.slot.replica = r
	r.progress.audience = audience{replica: r, seen: true}
	r.progress.intact.Store(uint64(m.First()))
	r.publish()
	return r
}

// due is when the owner has to step the machine next.
func (r *replica) due() replication.Time {
	if r.gone {
		return replication.Never
	}
	return r.machine.Deadline()
}

// wrote remembers what w changes when it becomes durable.
func (r *replica) wrote(w *replication.Write) {
	if w.Below > 0 && !w.Intact {
		r.progress.intact.Store(uint64(w.Below))
	}
	if w.State != nil {
		r.later = append(r.later, writtenState{seq: w.Seq, gaps: w.State.Gaps, lazy: w.Lazy})
		r.stateChanged()
	}
}

// synced handles the news that the writes up to seq are durable.
func (r *replica) synced(seq uint64) {
	for len(r.later) > 0 && r.later[0].seq <= seq {
		r.setGaps(r.later[0].gaps)
		r.later = r.later[1:]
		r.stateChanged()
	}
}

// stateChanged tells readers that a state was written, or has become durable.
func (r *replica) stateChanged() {
	r.progress.changeState()
	r.progress.setSaving(slices.ContainsFunc(r.later, func(s writtenState) bool { return !s.lazy }))
}

func (r *replica) setGaps(gaps []replication.Gap) {
	n := r.shard.node
	n.work.gapsChanged(r.stream, r.gaps, gaps, n.config.Clock)
	r.gaps = gaps
}

// publish shows readers how much of the log the replica holds. It does not show a commit above
// the flush, because entries above it can't be scanned yet.
func (r *replica) publish() {
	flush := r.machine.Flush()
	r.progress.publish(reached{
		first:  r.machine.First(),
		commit: min(r.machine.Commit(), flush),
		flush:  flush,
		tail:   r.machine.Tail().ID,
		tailAt: r.machine.TailAt(),
		gaps:   r.gaps,
	})
	if now := r.machine.Standing(); now != r.progress.Standing() {
		r.progress.standing.Store(new(now))
	}
}
