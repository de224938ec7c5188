package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// A member's counters say which entries it has stored, not whether it can still read them. So before other copies are
// deleted, the members vouch for their entries: one of them has received all of them during this change of members, or
// each has read them from its disk. A single member always reads them. A node forgets this when it restarts, when it
// finds damage in any file, and after a while, and then reads them again. A node that could not start again vouches for
// nothing.

// The answers to rpc.Verified and rpc.Verify.
const (
	vouchNot    = iota
	vouchRead   // it has read all entries
	vouchCopied // its replica began empty, and checks each entry as it arrives
)

// vouchStep is how many bytes of one replica are read before the next has its turn.
const vouchStep = 4 << 20

// vouchTime is how long a voucher lasts, beyond twice the time that it took: other members may need longer.
const vouchTime = time.Minute

// vouchers is what this node knows about the entries of its replicas.
type vouchers struct {
	turn    chan struct{} // held during a step, so that one replica is read at a time
	reading sync.WaitGroup

	mu sync.Mutex // guards what follows, and the vouchers in it
	of map[replication.StreamID]*voucher
}

// voucher is the state of one replica during one change.
type voucher struct {
	change  replication.ConfigNumber
	began   time.Duration // the uptime when it was made
	until   time.Duration // when it expires; 0 until it has vouched
	damage  uint64        // damageFound when it was made
	copied  bool          // see vouchCopied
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

// Vouched reports whether the members of config, which must be complete, vouch for their entries. If not, they verify
// them in the background and repair what is damaged, and the caller asks again later.
func (e *Engine) Vouched(ctx context.Context, id replication.StreamID, config replication.Configuration) bool {
	ask := func(method string, member replication.NodeID) uint64 {
		if member == e.cfg.Self {
			return e.vouch(method, id, changeOf(config))
		}
		ctx, cancel := context.WithTimeout(ctx, e.cfg.QuestionTimeout)
		defer cancel()
		return rpc.CallWord(ctx, e.cfg.Peers, member, method, rpc.Encode(uint64(id), uint64(changeOf(config))))
	}
	copied := func(m replication.NodeID) bool { return ask(rpc.Verified, m) == vouchCopied }
	if len(config.Members) > 1 && slices.ContainsFunc(config.Members, copied) {
		return true
	}
	all := true
	for _, m := range config.Members {
		all = ask(rpc.Verify, m) != vouchNot && all
	}
	return all
}

// serveVouch returns the handler of rpc.Verified or rpc.Verify.
func (e *Engine) serveVouch(method string) rpc.Handler {
	return func(_ context.Context, request []byte) ([]byte, error) {
		w := rpc.Decode[uint64](request)
		return rpc.Encode(e.vouch(method, replication.StreamID(w[0]), replication.ConfigNumber(w[1]))), nil
	}
}

func (e *Engine) vouch(method string, id replication.StreamID, change replication.ConfigNumber) uint64 {
	if answer := e.vouchEntries(method, id, change); answer != vouchNot && e.checkStart() == nil {
		return answer
	}
	return vouchNot
}

func (e *Engine) vouchEntries(method string, id replication.StreamID, change replication.ConfigNumber) uint64 {
	p, hosted := e.node.Progress(id)
	e.vouchers.mu.Lock()
	defer e.vouchers.mu.Unlock()
	if !hosted || e.closing.Err() != nil {
		return vouchNot
	}
	v, now, damage := e.vouchers.of[id], e.uptime(), e.damageFound()
	if v == nil || v.change < change || !v.reading && (v.damage != damage || v.until != 0 && now > v.until) {
		v = &voucher{change: change, began: now, damage: damage}
		e.vouchers.of[id] = v
	}
	answer := uint64(vouchNot)
	switch {
	case v.read:
		answer = vouchRead
	case method == rpc.Verified && v.copied && v.damage == damage:
		answer = vouchCopied
	case method == rpc.Verify && !v.reading:
		v.reading, v.until = true, 0
		e.vouchers.reading.Go(func() { e.verifyReplica(id, v, p.Commit()) })
	}
	if answer != vouchNot && v.until == 0 {
		v.until = now + 2*(now-v.began) + vouchTime
	}
	return answer
}

// noteEmpty records that the replica which is about to be hosted in config begins empty, if it does.
func (e *Engine) noteEmpty(id replication.StreamID, config replication.Configuration) {
	if _, hosted := e.node.Progress(id); hosted || config.Number == 1 {
		return
	}
	if _, stored, err := e.cfg.Storage.Load(id); stored || err != nil {
		return
	}
	e.vouchers.mu.Lock()
	defer e.vouchers.mu.Unlock()
	e.vouchers.of[id] = &voucher{change: changeOf(config), began: e.uptime(), damage: e.damageFound(), copied: true}
}

// verifyReplica reads a replica up to entry to, or up to the first entry that is not intact. The next attempt resumes
// there.
func (e *Engine) verifyReplica(id replication.StreamID, v *voucher, to replication.EntryID) {
	at := v.stopped // only this goroutine changes it
	w, err := e.newWalk(id, at)
	for more := true; more && err == nil; {
		at = w.next
		more, err = e.verifyStep(w, to)
	}
	if err != nil && at != v.stopped && KindOf(err) != KindNoStream && e.closing.Err() == nil {
		e.cfg.Logger.Warn("the replica cannot be verified yet, so other nodes keep their copies", "stream", id, "reason", err)
	}
	e.vouchers.mu.Lock()
	defer e.vouchers.mu.Unlock()
	v.reading, v.stopped, v.read = false, at, err == nil
}

// verifyStep reads the next entries of w, at the rate at which a new member could copy them.
func (e *Engine) verifyStep(w *walk, to replication.EntryID) (more bool, err error) {
	e.vouchers.turn <- struct{}{}
	defer func() { <-e.vouchers.turn }()
	if err := e.closing.Err(); err != nil {
		return false, err
	}
	r, ok, err := w.stepOnDisk(limit{to: to, bytes: vouchStep})
	switch {
	case err != nil || !ok:
		return false, err
	case r.State != RunWhole:
		if r.State == RunDamaged {
			e.node.Damaged(w.stream, r.First, r.Last)
		}
		return false, errors.Join(fmt.Errorf("entries %d to %d: %v", r.First, r.Last, r.State), r.Err)
	}
	if rate := e.cfg.RepairRate; rate > 0 {
		select {
		case <-time.After(time.Duration(r.Bytes) * time.Second / time.Duration(rate)):
		case <-e.closing.Done():
		}
	}
	return true, nil
}

// forget deletes what is known about a replica.
func (v *vouchers) forget(id replication.StreamID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.of, id)
}

// wait returns when no replica is read any more. The engine must be closing.
func (v *vouchers) wait() {
	v.mu.Lock()
	v.of = make(map[replication.StreamID]*voucher)
	v.mu.Unlock() // no reading begins after this
	v.reading.Wait()
}
