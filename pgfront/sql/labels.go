package sql

import (
	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/pgerror"
)

// Comment is COMMENT ON TABLE, COLUMN or INDEX.
type Comment struct {
	Source
	Relation Name
	Index    bool   // Relation is an index
	Column   string // "" unless the comment is on a column
	Is       string // the text of the comment; "" removes the comment, as NULL does
}

// RenameRelation is ALTER INDEX or ALTER SEQUENCE with RENAME TO.
type RenameRelation struct {
	Source
	Relation Name
	Sequence bool
	IfExists bool
	To       string
}

func (*Comment) Tag() string { return "COMMENT" }

func (s *RenameRelation) Tag() string {
	if s.Sequence {
		return "ALTER SEQUENCE"
	}
	return "ALTER INDEX"
}

func (s *Comment) Object() string        { return s.Relation.Name }
func (s *RenameRelation) Object() string { return s.Relation.Name }

func comment(src Source, n *pg_query.CommentStmt) (_ Statement, err *pgerror.Error) {
	s, names := &Comment{Source: src, Is: n.GetComment()}, n.GetObject().GetList().GetItems()
	switch n.GetObjtype() {
	case pg_query.ObjectType_OBJECT_TABLE:
	case pg_query.ObjectType_OBJECT_INDEX:
		s.Index = true
	case pg_query.ObjectType_OBJECT_COLUMN:
		last := len(names) - 1
		if last < 1 {
			return nil, pgerror.Newf(pgerrcode.SyntaxError, "column name must be qualified")
		}
		names, s.Column = names[:last], names[last].GetString_().GetSval()
	default:
		return &Unsupported{Source: src, What: "COMMENT on this kind of object", Hint: "Only tables, columns and indexes have comments."}, nil
	}
	s.Relation, err = dottedName(names)
	return s, err
}

// dottedName reads the name of a relation where PostgreSQL's parser has only a list of words.
func dottedName(words []*pg_query.Node) (Name, *pgerror.Error) {
	var parts [3]string
	if len(words) > len(parts) {
		return Name{}, pgerror.Newf(pgerrcode.SyntaxError, "improper relation name (too many dotted names)")
	}
	for i, word := range words {
		parts[len(parts)-len(words)+i] = word.GetString_().GetSval()
	}
	return Name{Database: parts[0], Schema: parts[1], Name: parts[2], Location: -1}, nil
}

func renamesRelation(n *pg_query.RenameStmt) bool {
	return n.GetRenameType() == pg_query.ObjectType_OBJECT_INDEX || n.GetRenameType() == pg_query.ObjectType_OBJECT_SEQUENCE
}

func (p piece) renameRelation(src Source, n *pg_query.RenameStmt) (Statement, *pgerror.Error) {
	name, err := p.relation(n.GetRelation())
	return &RenameRelation{Source: src, Relation: name, Sequence: n.GetRenameType() == pg_query.ObjectType_OBJECT_SEQUENCE,
		IfExists: n.GetMissingOk(), To: n.GetNewname()}, err
}
