package sql

import pg_query "github.com/pganalyze/pg_query_go/v5"

// UniqueKey is UNIQUE or PRIMARY KEY in CREATE STREAM, after its column or on its own.
type UniqueKey struct {
	Column   string
	Primary  bool
	Name     string // of CONSTRAINT name; "" if there is none
	Location int32
}

func isUnique(c *pg_query.Constraint) bool {
	return c.GetContype() == pg_query.ConstrType_CONSTR_UNIQUE || c.GetContype() == pg_query.ConstrType_CONSTR_PRIMARY
}

// uniqueKey reads a constraint. column is the one that it follows, or "".
func (p *Parser) uniqueKey(c *pg_query.Constraint, column string) UniqueKey {
	switch at := c.GetLocation(); {
	case len(c.GetKeys()) > 1 && p.table:
		p.refuse("a unique key of several columns", "Make one column the key, such as a text that joins the values. "+
			"For an id and its version, use WITH (key = 'id') instead: the table then counts and checks the versions.", at)
	case len(c.GetKeys()) > 1:
		p.refuse("a unique key of several columns", "The key is one column. In a shared stream, each pair of a key "+
			"and a version is unique without a constraint.", at)
	case c.GetDeferrable():
		p.refuse("a deferrable constraint", hintLeaveOut, at)
	case c.GetIncluding() != nil, hasUnknownOption(c.GetOptions()), c.GetIndexspace() != "", c.GetIndexname() != "":
		p.refuse("an option of an index", hintLeaveOut, at)
	case len(c.GetKeys()) == 1:
		column = c.GetKeys()[0].GetString_().GetSval()
	}
	return UniqueKey{
		Column: column, Primary: c.GetContype() == pg_query.ConstrType_CONSTR_PRIMARY,
		Name: c.GetConname(), Location: c.GetLocation(),
	}
}
