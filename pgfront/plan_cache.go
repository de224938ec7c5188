package pgfront

import (
	"encoding/binary"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/memory"
)

// planCache keeps a session's plans of SELECT and INSERT for clients that do not prepare their statements. The
// session's goroutine owns it.
//
// A client must not be able to tell a kept plan from a new one. A plan follows from the statement, the catalog and the
// settings, so any change of the catalog or the settings empties the cache. A plan that depends on more is not kept: one
// that has read the clock for a literal such as 'today', or that has to ask other nodes about names and columns.
type planCache struct {
	conv    *conversation
	plans   map[planKey]*keptPlan
	catalog state.Edition // the catalog edition that the plans were made with
	recent  recentKeys    // see learn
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

// keptPlan is a cached statement. If the generic form of a query cannot stand in for the query as it was written, the
// form is cached without a plan, so that it is not tried again.
type keptPlan = memory.Spare[prepared]

// maxKeptPlans limits the plans of one session.
const maxKeptPlans = 64

// planUnnamed is makePlan for the unnamed statement, which was parsed from text.
func (c *planCache) planUnnamed(p *prepared, text string) error {
	key := newPlanKey(text, p.types)
	if kept := c.find(key); kept != nil {
		*p = *kept
		return nil
	}
	reusable, err := c.plan(p)
	if reusable && c.recent.repeats(key) { // measuring a plan's size would slow down texts that never recur
		c.keep(key, new(*p))
	}
	return err
}

// plan is like makePlan, but must follow a call of find. It reports whether the new plan may be cached.
func (c *planCache) plan(p *prepared) (reusable bool, err error) {
	if err := c.conv.makePlan(p); err != nil {
		return false, err
	}
	small := p.stmt.Footprint() <= min(fewBytes, int64(c.conv.cfg.CacheBytes))
	return p.isRepeatable() && !p.names.AsksOthers() && p.from == c.catalog && small, nil
}

// find returns the cached plan for a key, reset for a new run, or nil. The caller must use a copy of the result.
func (c *planCache) find(key planKey) *prepared {
	snapshot := c.conv.Catalog()
	if snapshot.Edition() != c.catalog {
		c.clear()
		c.catalog = snapshot.Edition()
	}
	p := c.get(key)
	if p == nil || p.plan == nil {
		return nil
	}
	p.names.Reset(snapshot)
	return p
}

// get returns nil if the key was not kept, or the node has dropped its plan.
func (c *planCache) get(key planKey) *prepared {
	if kept := c.plans[key]; kept != nil {
		return kept.Get()
	}
	return nil
}

// keep adds a plan for a key that has none. If the cache is full, the plan replaces a random one.
func (c *planCache) keep(key planKey, p *prepared) {
	for other := range c.plans {
		if len(c.plans) < maxKeptPlans {
			break
		}
		c.remove(other)
	}
	if c.plans == nil {
		c.plans = make(map[planKey]*keptPlan)
	}
	c.plans[key] = new(keptPlan)
	c.plans[key].Keep(c.conv.Account(), p, p.stmt.Footprint()+p.price())
}

func (c *planCache) remove(key planKey) {
	c.plans[key].Release()
	delete(c.plans, key)
}

func (c *planCache) clear() {
	for key := range c.plans {
		c.remove(key)
	}
	c.recent = recentKeys{}
}
