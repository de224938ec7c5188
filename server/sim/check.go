package sim

import (
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/replication"
)

// check runs the checkers on what the disks did, and on the answers that clients got.
func (w *world) check() {
	log, err := w.catalogLog()
	if err != nil {
		w.judge("names are one story", err)
		return
	}
	if err := w.checkCopies(log); err != nil { // deletions come first: other failures may follow from them
		w.failure = errors.Join(fmt.Errorf("copies are kept\n%w", err), w.failure)
	}
	if err := w.checkTrims(log); err != nil {
		w.failure = errors.Join(fmt.Errorf("no entry is trimmed before its time\n%w", err), w.failure)
	}
	if w.failure != nil {
		return
	}
	h := &w.history
	at, recovered := h.catalogRecovered()
	stages := log.stages(recovered)
	revived := w.revived(stages)
	trusts := slices.DeleteFunc(slices.Clone(h.trusts), func(t *trust) bool { return revived[t.statement.stream] })
	w.judge("evicted entries are kept", w.checkEvicted())
	w.judge("objects go in their time", w.checkRemovals(log))
	w.judge("links carry what is needed", w.traffic.check(w.weights.bandwidth))
	w.markRepeated()
	w.checkSequences(revived)
	w.judge("names are one story", w.checkAllNames(log))
	forfeited := w.forfeited(stages)
	w.judge("entries are as told", w.checkAllEntries(stages, forfeited))
	w.judge(statesExisted, w.checkStates())
	w.judge("members hold all entries", w.checkHeld(stages, forfeited))
	w.judge(entriesHeld, w.checkHolds(log))
	w.judge("leases exclude others", checkLeases(trusts))
	w.judge("terms grow", checkTerms(h.only(func(s *statement) bool { return !revived[s.stream] }), trusts))
	lasting := h.only(func(s *statement) bool { return s.began.at >= at || s.outcome != done })
	w.judge("grants are as told", checkGrants(lasting, w.newest()))
}

// checkAllNames checks the names against the catalog's log. A recovery of the catalog may cut off the end of that log.
// So the answers from before the recovery must fit one of the logs that the disks had at that time. The answers from
// after the recovery must fit the log that the nodes have now.
func (w *world) checkAllNames(log *catalogLog) (err error) {
	h := &w.history
	at, recovered := h.catalogRecovered()
	if recovered {
		before := h.only(func(s *statement) bool { return s.ended.at < at })
		for _, end := range log.ends(at) {
			if err = checkNames(before, h.order, versionsOf(end)); err == nil {
				break
			}
		}
	}
	after := h.only(func(s *statement) bool { return s.began.at >= at })
	return errors.Join(err, checkNames(after, h.order, versionsOf(log.committed(w.newest().Version(), recovered))))
}

// checkAllEntries checks the entries in two passes. Up to the first recovery, no entry may be missing. Over the whole
// run, only the forfeited entries, which recoveries have given up, may be missing.
func (w *world) checkAllEntries(stages map[replication.StreamID][]stage, forfeited map[payload]bool) error {
	h := &w.history
	sized := make(map[int]replication.EntryID)
	w.ledger.mu.Lock()
	for _, d := range w.ledger.deletions { // checkCopies has already verified that these deletions were allowed
		if list := stages[d.stream]; d.trim && d.trimmed && len(list) > 0 && list[0].Retention.Bytes > 0 {
			sized[madeBy(list[0].Desc)] = max(sized[madeBy(list[0].Desc)], d.ID+1)
		}
	}
	w.ledger.mu.Unlock()
	if len(sized) > 0 {
		w.count("trim for size")
	}
	if len(h.recoveries) == 0 {
		return checkEntries(h.statements, sized, nil)
	}
	before := h.only(func(s *statement) bool { return s.ended.at < h.recoveries[0].at })
	at, _ := h.catalogRecovered()
	// A recovery of the catalog may have lost the renames from before it.
	lasting := h.only(func(s *statement) bool { return s.verb != rename || s.began.at >= at })
	return errors.Join(checkEntries(before, sized, nil), checkEntries(lasting, sized, forfeited))
}

func (w *world) judge(checker string, err error) {
	if err != nil {
		w.fail(checker, "%v", err)
	}
}
