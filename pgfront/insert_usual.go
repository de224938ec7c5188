package pgfront

import (
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query"
)

// The usual append is a prepared INSERT that runs again and again under one claim. With a statement for each of hundreds
// of streams, it costs mainly the memory that it touches. This file lets it touch little.

// keptClaim is the claim that a plan has last appended with.
type keptClaim struct {
	claim *claim
	desc  *state.Desc // the claim's at that time, which has the plan's name
}

// current returns the claim if claims.forAppend would do so without further work; otherwise nil.
func (k keptClaim) current() *claim {
	c := k.claim
	if c == nil || c.Desc() != k.desc || !c.IsCurrent() {
		return nil
	}
	return c
}

// isBare reports whether the statement is no more than INSERT INTO s VALUES ($1), for a claimed stream without columns.
func (p *insertPlan) isBare() bool {
	return p.verbatim && len(p.direct) == 1 && p.given.id < 0 && p.desc.Schema == nil && !p.desc.Shared &&
		p.returning == nil && !p.stmt.OnConflictDoNothing
}

// addBare adds the row of a bare statement to the group, which is open.
func (p *insertPlan) addBare(data query.Value) (*result, error) {
	s := p.session
	if err := s.addRow(s.Tx().Group(), data.Bytes()); err != nil {
		return nil, err
	}
	if !s.Tx().Block() {
		s.Out().beginReply()
	}
	return insertedOne, nil
}
