package sql

import (
	"cmp"
	"slices"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query/pgerror"
)

// CreateIndex is CREATE INDEX. CONCURRENTLY makes no difference.
type CreateIndex struct {
	Source
	Name        string // "" if the statement gives none
	Stream      Name
	Method      string
	IfNotExists bool
	Values      []*pg_query.Node
	Orders      []state.Order  // one for each value; nil if all are ASC NULLS LAST, or the method is not btree
	Where       *pg_query.Node // or nil
	Unique      *UniqueKey     // nil unless the index is UNIQUE
}

// DropIndex is DROP INDEX.
type DropIndex struct {
	Source
	Indexes  []Name
	IfExists bool
	Cascade  bool
}

func (*CreateIndex) Tag() string      { return "CREATE INDEX" }
func (*DropIndex) Tag() string        { return "DROP INDEX" }
func (s *CreateIndex) Object() string { return s.Stream.Name }

func (s *DropIndex) Object() string {
	var names []string
	for _, n := range s.Indexes {
		names = append(names, n.Name)
	}
	return objects(names)
}

func (p piece) createIndex(src Source, n *pg_query.IndexStmt) (Statement, *pgerror.Error) {
	if what, hint := unsupportedInIndex(n); what != "" {
		return &Unsupported{Source: src, What: what, Hint: hint}, nil
	}
	s := &CreateIndex{Source: src, Name: n.GetIdxname(), Method: n.GetAccessMethod(), IfNotExists: n.GetIfNotExists(),
		Where: n.GetWhereClause(), Orders: indexOrders(n), Unique: indexedKey(n)}
	for _, param := range n.GetIndexParams() {
		elem := param.GetIndexElem()
		column := pg_query.MakeColumnRefNode([]*pg_query.Node{pg_query.MakeStrNode(elem.GetName())}, -1)
		s.Values = append(s.Values, cmp.Or(elem.GetExpr(), column))
	}
	var err *pgerror.Error
	s.Stream, err = p.relation(n.GetRelation())
	return s, err
}

// indexOrders returns CreateIndex.Orders. Only a B-tree has an order.
func indexOrders(n *pg_query.IndexStmt) (orders []state.Order) {
	for _, param := range n.GetIndexParams() {
		elem := param.GetIndexElem()
		descending, nulls := elem.GetOrdering() == pg_query.SortByDir_SORTBY_DESC, elem.GetNullsOrdering()
		orders = append(orders, state.Order{Descending: descending,
			NullsFirst: nulls == pg_query.SortByNulls_SORTBY_NULLS_FIRST || (descending && nulls != pg_query.SortByNulls_SORTBY_NULLS_LAST)})
	}
	if n.GetAccessMethod() != "btree" || !slices.ContainsFunc(orders, func(o state.Order) bool { return o != state.Order{} }) {
		return nil
	}
	return orders
}

// unsupportedInIndex names the part of a CREATE INDEX that is not supported, with a hint at the nearest supported form.
// The first result is "" if the whole statement is supported.
func unsupportedInIndex(n *pg_query.IndexStmt) (what, hint string) {
	switch {
	case n.GetUnique() && slices.Contains(indexedKey(n).Columns, ""):
		return "a unique index on an expression", "Store the value in a column, and make that unique."
	case n.GetUnique() && n.GetWhereClause() != nil:
		return "a unique index with WHERE", "Leave out WHERE. A row with a null in one of the columns is exempt."
	case n.GetUnique() && n.GetAccessMethod() != "btree":
		return "a unique index with the method " + n.GetAccessMethod(), "Leave out USING."
	case len(n.GetIndexParams()) > 1 && n.GetAccessMethod() == "hash":
		return "a hash index on several columns", "Leave out USING, or create an index on each column."
	case slices.Contains([]string{"gin", "gist", "spgist"}, n.GetAccessMethod()):
		return "an index with the method " + n.GetAccessMethod(),
			"Leave out USING. For JSON, index the member that you search by: CREATE INDEX ON s ((doc ->> 'id'))."
	case n.GetIndexIncludingParams() != nil:
		return "INCLUDE in an index", "Leave it out. A look-up reads the whole entry."
	case hasUnknownOption(n.GetOptions()), n.GetTableSpace() != "":
		return "an option of an index", "Leave out WITH and TABLESPACE."
	case slices.ContainsFunc(n.GetIndexParams(), hasOwnOrder):
		return "an operator class or a collation in an index", "Leave it out. Texts are compared by their bytes."
	}
	for range nodesOf[*pg_query.SubLink](n) {
		return "a subquery in an index", "Use only the columns of the entry."
	}
	for range nodesOf[*pg_query.ParamRef](n) {
		return "a parameter in an index", "Write its value as a constant."
	}
	return "", ""
}

// hasOwnOrder reports whether an index column specifies a collation or an operator class. Classes that compare bytes
// do not count, since that is what every index does anyway.
func hasOwnOrder(param *pg_query.Node) bool {
	elem := param.GetIndexElem()
	if class := elem.GetOpclass(); class != nil {
		bytewise := []string{"text_pattern_ops", "varchar_pattern_ops", "bpchar_pattern_ops"}
		if !slices.Contains(bytewise, class[len(class)-1].GetString_().GetSval()) {
			return true
		}
	}
	return elem.GetCollation() != nil
}

func dropIndex(src Source, n *pg_query.DropStmt) (Statement, *pgerror.Error) {
	s := &DropIndex{Source: src, IfExists: n.GetMissingOk(), Cascade: n.GetBehavior() == pg_query.DropBehavior_DROP_CASCADE}
	for _, object := range n.GetObjects() {
		name, err := dottedName(object.GetList().GetItems())
		if err != nil {
			return nil, err
		}
		s.Indexes = append(s.Indexes, name)
	}
	return s, nil
}
