package scrub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// A member's counters say which entries it has stored, but not whether it can still read them. So the members'
// entries are verified before other copies are deleted. They count as verified if one member has received all of them
// during this change of members, or if each member has read them from its disk. A sole member always has to read
// them.
//
// A node forgets its result when it restarts, when it finds damage in any file, and after a while. It then reads the
// entries again. If a node could not start again, none of its replicas counts as verified.

var (
	// verifiedCall asks whether a member has verified its replica during a change of members.
	verifiedCall = rpc.Declare[verifyRequest, proof]("engine/vouch", rpc.Fixed, rpc.Word)
	// verifyCall is like verifiedCall, but also makes the member read its replica if it has not.
	verifyCall = rpc.Declare[verifyRequest, proof]("engine/verify", rpc.Fixed, rpc.Word)
)

type verifyRequest struct {
	Stream replication.StreamID
	Change replication.ConfigNumber // see changeOf
}

// proof says how a member has verified its replica.
type proof uint64

const (
	unverified        proof = iota
	verifiedByReading       // it has read all entries
	verifiedByCopying       // its replica began empty, and checks each entry as it arrives
)

// verifyStepBytes is how many bytes of one replica are read before the next has its turn.
const verifyStepBytes = 4 << 20

// verifiedFor determines when a verification expires: after twice the time that it took, plus verifiedFor. The result
// has to stay valid until the slower members have finished their verifications.
const verifiedFor = time.Minute

// verification is the state of one replica during one change.
type verification struct {
	change  replication.ConfigNumber
	began   time.Duration // the node's uptime when the verification was created
	until   time.Duration // when it expires; 0 until the result is first used
	damage  uint64        // the result of damageFound when the verification was created
	copied  bool          // see verifiedByCopying
	read    bool
	reading bool
	stopped replication.EntryID // where the last attempt ended
}

// changeOf identifies the change of members that c belongs to, by the configuration that ends it.
func changeOf(c replication.Configuration) replication.ConfigNumber {
	if c.Old != nil {
		return c.Number + 1
	}
	return c.Number
}

// MembersVerified reports whether the members of config, which must be complete, have verified their entries. If not,
// the members start to do so in the background, and repair what is damaged. The caller should ask again later.
func (v *Verifier) MembersVerified(ctx context.Context, id replication.StreamID, config replication.Configuration) bool {
	req := verifyRequest{Stream: id, Change: changeOf(config)}
	ask := func(member replication.NodeID, method rpc.Method[verifyRequest, proof], here func(context.Context, verifyRequest) proof) proof {
		if member == v.cfg.Self {
			return here(ctx, req)
		}
		ctx, cancel := context.WithTimeout(ctx, v.cfg.Timeout)
		defer cancel()
		answer, _ := method.Call(ctx, v.cfg.Peers, member, req)
		return answer
	}
	copied := func(m replication.NodeID) bool { return ask(m, verifiedCall, v.serveVerified) == verifiedByCopying }
	if len(config.Members) > 1 && slices.ContainsFunc(config.Members, copied) {
		return true
	}
	all := true
	for _, m := range config.Members {
		all = ask(m, verifyCall, v.serveVerify) != unverified && all
	}
	return all
}

func (v *Verifier) serveVerified(_ context.Context, req verifyRequest) proof {
	return v.replicaVerified(req, false)
}

func (v *Verifier) serveVerify(_ context.Context, req verifyRequest) proof {
	return v.replicaVerified(req, true)
}

// replicaVerified returns how this node has verified its replica. If mustRead is set, only reading the entries
// counts, and replicaVerified starts that reading if necessary.
func (v *Verifier) replicaVerified(req verifyRequest, mustRead bool) proof {
	if answer := v.entriesVerified(req.Stream, req.Change, mustRead); answer != unverified && v.checkStart() == nil {
		return answer
	}
	return unverified
}

func (v *Verifier) entriesVerified(id replication.StreamID, change replication.ConfigNumber, mustRead bool) proof {
	p, hosted := v.cfg.Node.Progress(id)
	v.mu.Lock()
	defer v.mu.Unlock()
	if !hosted || v.cfg.Closing.Err() != nil {
		return unverified
	}
	r, now, damage := v.of[id], v.uptime(), v.damageFound()
	if r == nil || r.change < change || !r.reading && (r.damage != damage || r.until != 0 && now > r.until) {
		r = &verification{change: change, began: now, damage: damage}
		v.of[id] = r
	}
	answer := unverified
	switch {
	case r.read:
		answer = verifiedByReading
	case !mustRead && r.copied && r.damage == damage:
		answer = verifiedByCopying
	case mustRead && !r.reading:
		r.reading, r.until = true, 0
		v.reading.Go(func() { v.verifyReplica(id, r, p.Commit()) })
	}
	if answer != unverified && r.until == 0 {
		r.until = now + 2*(now-r.began) + verifiedFor
	}
	return answer
}

// NoteEmpty is called before a replica is hosted in config. If the replica begins empty, NoteEmpty records that.
func (v *Verifier) NoteEmpty(id replication.StreamID, config replication.Configuration) {
	if _, hosted := v.cfg.Node.Progress(id); hosted || config.Number == 1 {
		return
	}
	if _, stored, err := v.cfg.Storage.Load(id); stored || err != nil {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.of[id] = &verification{change: changeOf(config), began: v.uptime(), damage: v.damageFound(), copied: true}
}

// verifyReplica reads a replica up to the entry given by the parameter to, or up to the first entry that is not
// intact. The next attempt resumes there.
func (v *Verifier) verifyReplica(id replication.StreamID, r *verification, to replication.EntryID) {
	at := r.stopped // only this goroutine changes it
	w, err := v.newWalk(id, at)
	for more := true; more && err == nil; {
		at = w.next
		more, err = v.verifyStep(w, to)
	}
	if err != nil && at != r.stopped && !errors.Is(err, ErrNoReplica) && v.cfg.Closing.Err() == nil {
		v.cfg.Logger.Warn("the replica cannot be verified yet, so other nodes keep their copies", "stream", id, "reason", err)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	r.reading, r.stopped, r.read = false, at, err == nil
}

// verifyStep reads the next entries of w, at the rate at which a new member could copy them.
func (v *Verifier) verifyStep(w *walk, to replication.EntryID) (more bool, err error) {
	v.turn <- struct{}{}
	defer func() { <-v.turn }()
	if err := v.cfg.Closing.Err(); err != nil {
		return false, err
	}
	run, ok, err := w.stepOnDisk(limit{to: to, bytes: verifyStepBytes})
	switch {
	case err != nil || !ok:
		return false, err
	case run.State != RunWhole:
		if run.State == RunDamaged {
			v.cfg.Node.Damaged(w.stream, run.First, run.Last)
		}
		return false, errors.Join(fmt.Errorf("entries %d to %d: %v", run.First, run.Last, run.State), run.Err)
	}
	v.stepped.Store(int64(v.uptime()))
	if rate := v.cfg.RepairRate; rate > 0 {
		select {
		case <-time.After(time.Duration(run.Bytes) * time.Second / time.Duration(rate)):
		case <-v.cfg.Closing.Done():
		}
	}
	return true, nil
}

// SinceStep returns the time since a verification of members has advanced on this node, or since its start.
func (v *Verifier) SinceStep() time.Duration { return v.uptime() - time.Duration(v.stepped.Load()) }

// Forget deletes what is known about a replica.
func (v *Verifier) Forget(id replication.StreamID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.of, id)
}

// Wait returns when no replica is read any more. Config.Closing must have ended.
func (v *Verifier) Wait() {
	v.mu.Lock()
	v.of = make(map[replication.StreamID]*verification)
	v.mu.Unlock() // no reading begins after this
	v.reading.Wait()
}
