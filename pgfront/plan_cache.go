package pgfront

import (
	"encoding/binary"
	"sync/atomic"

	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/replication"
)

// planCache keeps a session's plans of SELECT and INSERT for clients that do not prepare their statements. The
// session's goroutine owns it.
//
// A client must not be able to tell a kept plan from a new one. A plan follows from the statement, the catalog and the
// settings, so any change of the catalog or the settings empties the cache. A plan that depends on more is not kept: one
// that has read the clock for a literal such as 'today', or that has to ask other nodes about names and columns.
type planCache struct {
	session *session
	plans   map[planKey]keptPlan
	catalog replication.EntryID // the version that the plans were made with
	recent  recentKeys          // see learn
}

// planKey is a statement's text, and the types that were given for its parameters.
type planKey struct {
	text, types string
	generic     bool // the parameters stand for the literals of a simple query
}

func newPlanKey(text string, types []query.OID) planKey {
	packed := make([]byte, 0, 64)
	for _, t := range types {
		packed = binary.AppendUvarint(packed, uint64(t))
	}
	return planKey{text: text, types: string(packed)}
}

type keptPlan struct {
	prepared *prepared // nil for a generic statement that cannot stand for its queries
	bytes    int64
}

// maxKeptPlans limits the plans of one session.
const maxKeptPlans = 64

// planBudget is the memory that the caches of all sessions may still take. It is apart from the sessions' accounts, where
// kept plans could make a statement fail.
type planBudget struct{ left atomic.Int64 }

func (b *planBudget) release(bytes int64) { b.left.Add(bytes) }

func (b *planBudget) acquire(bytes int64) bool {
	if b.left.Add(-bytes) >= 0 {
		return true
	}
	b.release(bytes)
	return false
}

// planUnnamed is makePlan for the unnamed statement, which was parsed from text.
func (c *planCache) planUnnamed(p *prepared, text string) error {
	key := newPlanKey(text, p.types)
	if kept := c.find(key); kept != nil {
		*p = *kept
		return nil
	}
	reusable, err := c.plan(p)
	if reusable {
		c.keep(key, keptPlan{new(*p), p.stmt.Footprint()})
	}
	return err
}

// plan is makePlan after a call of find. It reports whether the plan may be kept.
func (c *planCache) plan(p *prepared) (reusable bool, err error) {
	view := c.session.view
	view.readClock = false
	if err := c.session.makePlan(p); err != nil {
		return false, err
	}
	switch p.plan.(type) {
	case *selectPlan, *insertPlan:
		r := p.names
		asksOthers := r.refreshed || r.listed || r.follows || r.needsFreshColumns()
		return !asksOthers && !view.readClock && p.from == c.catalog && p.stmt.Footprint() <= fewBytes, nil
	}
	return false, nil
}

// find returns a kept plan in the state of a new one, or nil. The caller must use a copy of the result.
func (c *planCache) find(key planKey) *prepared {
	snapshot := c.session.server.cfg.Catalog.Snapshot()
	if snapshot.Version() != c.catalog {
		c.clear()
		c.catalog = snapshot.Version()
	}
	p := c.plans[key].prepared
	if p == nil {
		return nil
	}
	p.names.reset(snapshot)
	if insert, ok := p.plan.(*insertPlan); ok {
		insert.advisor = newAdvisor(insert) // each statement gets its warnings
	}
	return p
}

// keep adds a plan if the node has the memory. In a full cache it replaces a random one.
func (c *planCache) keep(key planKey, plan keptPlan) {
	for other := range c.plans {
		if len(c.plans) < maxKeptPlans {
			break
		}
		c.remove(other)
	}
	if !c.session.server.plans.acquire(plan.bytes) {
		return
	}
	if c.plans == nil {
		c.plans = make(map[planKey]keptPlan)
	}
	c.plans[key] = plan
}

func (c *planCache) remove(key planKey) {
	c.session.server.plans.release(c.plans[key].bytes)
	delete(c.plans, key)
}

func (c *planCache) clear() {
	for key := range c.plans {
		c.remove(key)
	}
	c.recent = recentKeys{}
}
