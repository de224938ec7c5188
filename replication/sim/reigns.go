package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/replication"
)

// The type reigns checks the lists of reigns against what the clients have seen. A recovery may lose any reign, so the
// checks end at the first recovery.
type reigns struct {
	world   *world
	checked replication.Term // the last term whose Begin was checked
}

// listingOf returns the Listing of a claim. Some claims have none, like the claims that a node makes for itself. The
// address names the program, and is long, so that lists fill up.
func listingOf(claim replication.ClaimID, attempt replication.Attempt) *replication.Listing {
	if claim.Nonce%5 == 0 {
		return nil
	}
	program := fmt.Sprint("claim ", claim.Nonce)
	if !attempt.IsZero() {
		program = fmt.Sprintf("program %x of role %d", attempt.Program, attempt.Role)
	}
	return &replication.Listing{Claimant: replication.Claimant{Address: program + strings.Repeat(" ", 60)}, MayBeFirst: true}
}

// sent checks the list in the first Begin of a term.
func (rs *reigns) sent(env *replication.Envelope, m replication.Begin) {
	if m.Term > rs.checked && rs.world.config.Recovered == 0 {
		rs.checked = m.Term
		rs.check(fmt.Sprint("the Begin of ", env.Claim), slices.Collect(m.Reigns.All()), m.Term-1)
	}
}

// began checks that a claim which has just become complete is listed by a bare majority of the members.
func (rs *reigns) began(term replication.Term) {
	w := rs.world
	var members []replication.NodeID
	var reports []replication.ReignReport
	for i := range w.hosts {
		h := w.hosts[(i+int(term))%len(w.hosts)]
		if h.replica == nil || !w.config.Has(h.id) || w.config.Recovered > 0 {
			continue
		}
		members, reports = append(members, h.id), append(reports, h.replica.Reigns(h.now()))
		if w.config.Majority(func(n replication.NodeID) bool { return slices.Contains(members, n) }) {
			rs.check(fmt.Sprint("the majority ", members), replication.ReignsOf(reports, h.wall()), term)
			return
		}
	}
}

// check fails the run unless a list of reigns says only what is true, and has the recent claims that have served.
// Claims with a term above the parameter last need not be listed.
func (rs *reigns) check(whose string, list []replication.Reign, last replication.Term) {
	w := rs.world
	const full = replication.ReignsMax / 200 // a list with this many reigns may be full
	for _, b := range slices.Backward(w.leases.begun) {
		if b.term > last || b.session.listing == nil {
			continue
		}
		if len(list) >= full && b.term < list[len(list)-1].FirstTerm {
			break
		}
		i := slices.IndexFunc(list, func(r replication.Reign) bool { return r.FirstTerm <= b.term && b.term <= r.LastTerm })
		if i < 0 || list[i].Address != b.session.listing.Address {
			w.fail(CheckReigns, "%s does not list %v at term %d: %v", whose, b.session.claim, b.term, list)
			return
		}
	}
	for i, r := range list {
		if i > 0 && (r.Ending == 0 || r.LastTerm >= list[i-1].FirstTerm || r.First > list[i-1].First) {
			w.fail(CheckReigns, "%s lists %v before %v", whose, r, list[i-1])
		}
		if r.FirstTerm <= last && !rs.beginsAt(r) {
			w.fail(CheckReigns, "%s lists %v, but the terms before it end with entry %d", whose, r, w.ledger.before(r.FirstTerm))
		}
		if s := w.session(r.Claim); r.Ending == replication.EndingReleased && s != nil && s.served > 0 && !s.closed {
			w.fail(CheckReigns, "%s lists %v, but %v has not released", whose, r, r.Claim)
		}
	}
}

// beginsAt reports whether the first entry of a reign directly follows the committed entries of earlier terms. That can
// be checked only once an entry of the reign's first term or a later term is committed. Until then, beginsAt returns true.
func (rs *reigns) beginsAt(r replication.Reign) bool {
	l := &rs.world.ledger
	before := l.before(r.FirstTerm)
	return before == l.frontier() || before+1 == r.First
}
