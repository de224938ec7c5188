package query

import (
	"slices"

	"github.com/walle-log/walle/query/relation"
)

// ReadsNothing reports whether the statement surely reads no relation, as when a driver asks for the columns with
// WHERE false or LIMIT 0.
func (p *Prepared) ReadsNothing() bool { return p.readsNothing }

// NamesTable is like HasTable, but also counts a table of which the statement needs only the columns.
func (p *Prepared) NamesTable(oid OID) bool {
	return slices.ContainsFunc(p.tables, func(r relation.Relation) bool { return r.Desc().OID == oid })
}

// snapshotTables returns the tables that the statement's snapshot must include. It returns none if the statement reads
// nothing, unless the statement's transaction keeps the snapshot.
func (p *Prepared) snapshotTables() []relation.Relation {
	if p.readsNothing && p.env.setting("transaction_isolation") == "read committed" {
		return nil
	}
	return p.tables
}

func (a *analyzer) readsNothing(p planNode) bool {
	switch p := p.(type) {
	case *emptyNode:
		return true
	case *oneTimeFilterNode:
		return a.isNeverTrue(p.cond)
	case *limitNode:
		n, fixed := p.limit.(*constant)
		return fixed && p.offset == nil && !n.value.IsNull() && (n.value.Int() == 0 || a.readsNothing(p.input))
	case *frameNode, *projectNode, *dropColumnsNode, *sortNode:
		return a.readsNothing(p.children()[0])
	}
	return false
}

// isNeverTrue recognizes a false comparison of two integer constants, such as 1 = 0.
func (a *analyzer) isNeverTrue(cond expr) bool {
	call, ok := cond.(*call2)
	folded, err := a.fold(cond, ok && call.ints != 0)
	c, ok := folded.(*constant)
	return err == nil && ok && !c.value.IsTrue()
}
