package insert

import (
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query"
)

// The most common append is a prepared INSERT that runs repeatedly under one claim. If a session has such a statement for
// each of hundreds of streams, the main cost is misses in the processor's cache. This file is a fast path that touches
// little memory.

// keptClaim is the claim that a plan has last appended with.
type keptClaim struct {
	claim *session.Claim
	desc  *state.Desc // the claim's Desc at that time, whose name matched the plan's
}

// current returns the kept claim if session.Claims.ForAppend would return it without further work. Otherwise it returns
// nil.
func (k keptClaim) current() *session.Claim {
	c := k.claim
	if c == nil || c.Desc() != k.desc || !c.IsCurrent() {
		return nil
	}
	return c
}

// isBare reports whether the statement is no more than INSERT INTO s VALUES ($1), for a claimed stream without columns.
func (p *Plan) isBare() bool {
	return p.verbatim && len(p.direct) == 1 && p.given.id < 0 && p.desc.Schema == nil && !p.desc.Shared &&
		p.returning == nil && !p.stmt.OnConflictDoNothing
}

// addBare adds the row of a statement for which isBare is true. The group must already be open.
func (p *Plan) addBare(data query.Value) (*session.Result, error) {
	s := p.session
	if err := s.AddRow(s.Tx().Group(), data.Bytes()); err != nil {
		return nil, err
	}
	if !s.Tx().Block() {
		s.Out().BeginReply()
	}
	return insertedOne, nil
}
