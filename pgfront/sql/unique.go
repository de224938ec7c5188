package sql

import (
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/state"
)

// UniqueKey is UNIQUE or PRIMARY KEY, after its column or on its own, or the key of CREATE UNIQUE INDEX.
type UniqueKey struct {
	Columns    []string
	Orders     []state.Order // as in CreateIndex
	Primary    bool
	Index      bool   // the key is a unique index, not a constraint
	NullsEqual bool   // NULLS NOT DISTINCT
	Name       string // the name in CONSTRAINT name; "" if there is none
	Location   int32
}

func isUnique(c *pg_query.Constraint) bool {
	return c.GetContype() == pg_query.ConstrType_CONSTR_UNIQUE || c.GetContype() == pg_query.ConstrType_CONSTR_PRIMARY
}

// uniqueKey reads a constraint. The parameter column names the column that the constraint follows, and is "" for a
// table constraint.
func (p *Parser) uniqueKey(c *pg_query.Constraint, column string) UniqueKey {
	switch at := c.GetLocation(); {
	case c.GetDeferrable():
		p.refuse("a deferrable constraint", hintLeaveOut, at)
	case c.GetIndexname() != "":
		p.refuse("USING INDEX", "List the columns of the index, and drop it afterwards.", at)
	case c.GetIncluding() != nil, hasUnknownOption(c.GetOptions()), c.GetIndexspace() != "":
		p.refuse("an option of an index", hintLeaveOut, at)
	}
	key := UniqueKey{Primary: c.GetContype() == pg_query.ConstrType_CONSTR_PRIMARY, NullsEqual: c.GetNullsNotDistinct(),
		Name: c.GetConname(), Location: c.GetLocation()}
	if column != "" {
		key.Columns = []string{column}
	}
	for _, name := range c.GetKeys() {
		key.Columns = append(key.Columns, name.GetString_().GetSval())
	}
	return key
}

// indexedKey returns the key of CREATE UNIQUE INDEX, or nil. In the key, an expression appears as a column with an
// empty name.
func indexedKey(n *pg_query.IndexStmt) *UniqueKey {
	if !n.GetUnique() {
		return nil
	}
	key := &UniqueKey{Index: true, NullsEqual: n.GetNullsNotDistinct(), Name: n.GetIdxname(), Orders: indexOrders(n), Location: -1}
	for _, param := range n.GetIndexParams() {
		key.Columns = append(key.Columns, param.GetIndexElem().GetName())
	}
	return key
}
