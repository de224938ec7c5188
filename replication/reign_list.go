package replication

import (
	"cmp"
	"slices"
	"time"
)

// The list of reigns travels like the history. Each Promise carries the replica's list. The claim takes the list of
// the chosen log, ends the newest reign, adds its own, and sends the result in Begin, whose write is synced anyway.
// So a complete claim is listed on a majority and in the list of every later claim, without an extra round trip or
// sync. A replica that adopts the history of a Summary adopts its list too. See testdata/reigns.
//
// The reigns cannot be derived from the history, because the history drops terms without entries, and trims shorten it.
//
// A member records a release, or a promise to a claim with force, in the write that it makes for that event anyway.
// No write happens when a lease expires. Instead the member reports how long the writer has been silent, and the next
// claim, or a reader of the list, works out when the reign ended.
//
// Nodes of earlier releases can neither store nor receive a list. Replicas and writers still need not know the cluster
// version, because nothing about reigns is written or sent until a claim with Listing.MayBeFirst has begun the list.

// Listing asks that a claim be listed among the reigns of its stream.
type Listing struct {
	Claimant
	// MayBeFirst says that all nodes understand the formats of reigns, so this claim may start the list. Without
	// MayBeFirst, the claim is listed only if the list already exists, which also proves that all nodes understand
	// it.
	MayBeFirst bool
}

// ReignReport is what one replica knows of the reigns.
type ReignReport struct {
	List    Reigns
	LogTerm Term // History.LastTerm of the replica's log
	// Silence is how long ago the newest reign's writer has last renewed its lease here; 0 if that is not known.
	Silence time.Duration
	// Leased says that a client's lease runs here. In a Promise, that is a lease which the new claim has taken over.
	Leased bool
}

// Reigns returns what the replica knows of the reigns. It leaves out a reign whose Begin the replica has stored, but
// whose first entry the log has not reached. If this log is chosen, that reign's claim was never complete, and other
// entries will take its ids.
func (r *Replica) Reigns(now Time) ReignReport {
	report := ReignReport{LogTerm: r.state.History.LastTerm(r.tail.ID)}
	report.List = r.state.Reigns.upTo(report.LogTerm)
	report.Leased = now < r.leaseEnd && !r.state.Released && !r.state.Holder.IsNode()
	if newest, _, ok := report.List.split(); ok && !r.restarted && newest.FirstTerm <= r.granted && r.granted <= newest.LastTerm {
		report.Silence = max(now.Sub(r.heardAt), 1)
	}
	return report
}

// promisedReigns returns the report for a Promise. The report is empty until a claim has started the list.
func (r *Replica) promisedReigns(now Time) ReignReport {
	if r.state.Reigns == "" {
		return ReignReport{}
	}
	return r.Reigns(now)
}

// noteForce ends the newest reign if the Prepare that is about to be promised fences its writer.
func (r *Replica) noteForce(now Time, claim ClaimID, m Prepare) {
	if m.Force && now < r.leaseEnd && claim != r.state.Claim && !m.Holder.Succeeds(r.state.Holder) {
		r.state.Reigns = r.state.Reigns.ended(r.state.Claim, EndingForced, 0)
	}
}

// evidence is what the members know of the end of a reign.
type evidence struct {
	ending  Ending        // the ending that a member has recorded; 0 if none has
	ended   int64         // the time recorded with that ending
	silence time.Duration // the shortest silence of the writer that a member reports; 0 if none knows it
	leased  bool          // the reign's lease is still running at some member
	renewed bool          // that member has also renewed the lease since its last restart
}

// evidenceOn sums up the reports about r, which is the newest reign.
func evidenceOn(r Reign, reports []ReignReport) evidence {
	e := evidence{ending: r.Ending, ended: r.Ended}
	for _, report := range reports {
		noted, _, ok := report.List.split()
		if !ok || noted.Claim != r.Claim {
			continue
		}
		if noted.Ending > e.ending || (noted.Ending == e.ending && e.ended == 0) {
			e.ending, e.ended = noted.Ending, noted.Ended
		}
		if report.Silence > 0 {
			e.silence = min(report.Silence, cmp.Or(e.silence, report.Silence))
		}
		e.leased, e.renewed = e.leased || report.Leased, e.renewed || (report.Leased && report.Silence > 0)
	}
	return e
}

// end returns r with an ending. If no member has recorded when r ended, end uses the time of the writer's last
// renewal.
func (e evidence) end(r Reign, wall int64) Reign {
	r.Ending = cmp.Or(e.ending, EndingExpired)
	if r.Ended = e.ended; r.Ended == 0 && e.silence > 0 {
		r.Ended = wall - e.silence.Microseconds()
	}
	if r.Ended != 0 {
		r.Ended = max(r.Ended, r.Began) // the two times may come from different clocks
	}
	return r
}

// ReignsOf returns the reigns, newest first, that the reports of a majority show at the given time of day. Only the
// newest reign can be without an ending.
func ReignsOf(reports []ReignReport, wall int64) []Reign {
	if len(reports) == 0 {
		return nil
	}
	best := slices.MaxFunc(reports, func(a, b ReignReport) int { return cmp.Compare(a.LogTerm, b.LogTerm) })
	list := slices.Collect(best.List.All())
	if len(list) == 0 {
		return nil
	}
	if e := evidenceOn(list[0], reports); e.ending != 0 || !e.leased {
		list[0] = e.end(list[0], wall)
	}
	return list
}

// SetWall tells the writer the time of day, in microseconds since 1970. The writer uses that time only to date reigns.
func (w *Writer) SetWall(wall int64) { w.wall = wall }

// nextReigns returns the list for the Begin of the term that the writer opens.
func (w *Writer) nextReigns(now Time) Reigns {
	if w.phase != Claiming { // a rise ends nothing
		own, older, ok := w.reigns.split()
		if !ok || own.Claim != w.cfg.Claim {
			return w.reigns
		}
		return older.with(w.continued(own))
	}
	chosen, listing := w.round.chosen.Reigns, w.cfg.Listing
	list := chosen.List
	if last, older, ok := list.split(); ok {
		e := w.evidenceOn(now, last)
		switch {
		case last.Claim == w.cfg.Claim && last.LastTerm == chosen.LogTerm: // an earlier round of this claim
			return older.with(w.continued(last))
		case listing != nil && e.ending == 0 && e.renewed:
			// A later attempt has taken over a running lease. The token alone would not show that, since a program
			// keeps its token from one reign to the next.
			last.Moves++
			return older.with(w.continued(last))
		}
		list = older.with(e.end(last, w.wall))
	}
	if listing == nil || (!listing.MayBeFirst && list == "") {
		return list
	}
	return list.with(w.continued(Reign{FirstTerm: w.term, First: w.start, Began: w.wall}))
}

// continued returns r as the open reign of this writer's term.
func (w *Writer) continued(r Reign) Reign {
	r.LastTerm, r.Claim, r.Ending, r.Ended = w.term, w.cfg.Claim, 0, 0
	r.Writer, r.Claimant = w.cfg.Holder.String(), w.cfg.Listing.Claimant
	return r
}

// evidenceOn sums up what the promises say about the end of r. If this claim has fenced r's writer, this claim
// supplies the time at which r ended.
func (w *Writer) evidenceOn(now Time, r Reign) evidence {
	reports := make([]ReignReport, 0, 8)
	for i := range w.peers {
		if m := w.peers[i].promise; m != nil {
			reports = append(reports, m.Reigns)
		}
	}
	e := evidenceOn(r, reports)
	if e.ending == EndingForced && e.ended == 0 && w.cfg.Mode == ClaimForce {
		e.ended = w.wall - now.Sub(w.round.asked).Microseconds()
	}
	return e
}

// releaseOf returns the Release with which the writer gives back its own lease of a term. If the writer is listed, the
// message has the time of day, and the replicas record that time as the end of the reign.
func (w *Writer) releaseOf(t Term) Release {
	if w.cfg.Listing == nil || w.reigns == "" {
		return Release{Term: t}
	}
	return Release{Term: t, At: w.wall}
}
