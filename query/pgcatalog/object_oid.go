package pgcatalog

import (
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
)

// ObjectOID finds the object that a text of a reg* type names.
func (cat Catalog) ObjectOID(typ OID, text string) (OID, error) {
	switch typ {
	case datum.RegtypeOID:
		return cat.typeOID(text)
	case datum.RegprocedureOID:
		return cat.procedureOID(text)
	case datum.RegoperatorOID:
		return cat.operatorOID(text)
	}
	parts, ok := datum.ParseIdent(text)
	if !ok {
		return 0, pgerror.Newf(pgerrcode.InvalidName, "invalid name syntax")
	}
	switch typ {
	case datum.RegclassOID:
		return cat.classOID(parts)
	case datum.RegnamespaceOID, datum.RegroleOID:
		if len(parts) != 1 {
			return 0, pgerror.Newf(pgerrcode.InvalidName, "invalid name syntax")
		}
		if typ == datum.RegroleOID {
			return cat.roleOID(parts[0])
		}
		return namespaceOID(parts[0])
	}
	schema, name, err := cat.qualified(parts)
	if err != nil {
		return 0, err
	}
	switch typ {
	case datum.RegprocOID:
		return procOID(schema, name, text)
	case datum.RegoperOID:
		return operOID(schema, name, text)
	}
	k := namedKinds[typ]
	table := Objects(k.table)
	for _, row := range table.Rows {
		if inPgCatalog(schema) && table.Field(row, k.column).Str() == name {
			return OID(row[0].Int()), nil
		}
	}
	return 0, pgerror.Newf(pgerrcode.UndefinedObject, k.missing, strings.Join(parts, "."))
}

// qualified reads the parts of [[database.]schema.]name. A schema that is named has to exist.
func (cat Catalog) qualified(parts []string) (schema, name string, err error) {
	full := strings.Join(parts, ".")
	if len(parts) == 3 && cat.Session != nil && parts[0] == cat.Session.Database() {
		parts = parts[1:]
	}
	switch len(parts) {
	case 1:
		return "", parts[0], nil
	case 2:
		_, err := namespaceOID(parts[0])
		return parts[0], parts[1], err
	case 3:
		return "", "", pgerror.Newf(pgerrcode.FeatureNotSupported, "cross-database references are not implemented: %s", full)
	}
	return "", "", pgerror.Newf(pgerrcode.SyntaxError, "improper qualified name (too many dotted names): %s", full)
}

// inPgCatalog reports whether a name with this schema, which may be empty, can refer to an object in pg_catalog.
func inPgCatalog(schema string) bool { return schema == "" || schema == "pg_catalog" }

func procsIn(schema, name string) []*pgdata.Proc {
	if !inPgCatalog(schema) {
		name = schema + "." + name
	}
	return pgdata.Load().ProcsByName(name)
}

// procOID finds the only function that has the given name. The parameter text is the name as the user wrote it.
func procOID(schema, name, text string) (OID, error) {
	switch list := procsIn(schema, name); len(list) {
	case 0:
		return 0, noProc(text)
	case 1:
		return OID(list[0].OID), nil
	}
	return 0, pgerror.Newf(pgerrcode.AmbiguousFunction, "more than one function named \"%s\"", text)
}

func noProc(text string) error {
	return pgerror.Newf(pgerrcode.UndefinedFunction, "function \"%s\" does not exist", text)
}

func operatorsIn(schema, name string) []*pgdata.Operator {
	if !inPgCatalog(schema) {
		return nil
	}
	return pgdata.Load().OperatorsByName(name)
}

// operOID finds the only operator that has the given name.
func operOID(schema, name, text string) (OID, error) {
	switch list := operatorsIn(schema, name); len(list) {
	case 0:
		return 0, noOperator(text)
	case 1:
		return OID(list[0].OID), nil
	}
	return 0, pgerror.Newf(pgerrcode.AmbiguousFunction, "more than one operator named %s", text)
}

func noOperator(text string) error {
	return pgerror.Newf(pgerrcode.UndefinedFunction, "operator does not exist: %s", text)
}

func namespaceOID(name string) (OID, error) {
	if oid := SchemaOID(name); oid != 0 {
		return oid, nil
	}
	return 0, pgerror.Newf(pgerrcode.InvalidSchemaName, "schema \"%s\" does not exist", name)
}

func (cat Catalog) roleOID(name string) (OID, error) {
	s, _ := cat.Rights()
	if r, ok := s.ByName(name); ok {
		return OID(r.OID), nil
	}
	return 0, pgerror.Newf(pgerrcode.UndefinedObject, "role \"%s\" does not exist", name)
}

// doubter is a relation.Resolver that may be unable to find out whether a relation exists.
type doubter interface {
	// Doubt returns the error to give in place of "does not exist", or nil if a name that was not found is surely unused.
	Doubt() error
}

// doubt returns an error if the resolver's list of relations may be incomplete.
func (cat Catalog) doubt() error {
	if r, ok := cat.Resolver.(doubter); ok {
		return r.Doubt()
	}
	return nil
}

func (cat Catalog) classOID(parts []string) (OID, error) {
	full := strings.Join(parts, ".")
	if len(parts) > 3 {
		return 0, pgerror.Newf(pgerrcode.SyntaxError, "improper relation name (too many dotted names): %s", full)
	}
	if len(parts) == 3 {
		if cat.Session != nil && parts[0] != cat.Session.Database() {
			return 0, pgerror.Newf(pgerrcode.FeatureNotSupported, "cross-database references are not implemented: \"%s\"", full)
		}
		parts = parts[1:]
	}
	schema, name := "", parts[len(parts)-1]
	if len(parts) == 2 {
		schema = parts[0]
		if _, err := namespaceOID(schema); err != nil {
			return 0, err
		}
	}
	if rel := cat.tableOrView(schema, name); rel != nil {
		return rel.Desc().OID, nil
	}
	if d, err := cat.sequenceByName(schema, name); err != nil {
		return 0, err
	} else if d != nil {
		return d.OID, nil
	}
	if index := cat.indexByName(schema, name); index != nil {
		return index.OID, nil
	}
	if err := cat.doubt(); err != nil {
		return 0, err
	}
	return 0, pgerror.Newf(pgerrcode.UndefinedTable, "relation \"%s\" does not exist", strings.Join(parts, "."))
}

// maxTypeText bounds the text of a type: a long one could overflow the stack of PostgreSQL's parser, which
// would end the process.
const maxTypeText = 1000

func (cat Catalog) typeOID(text string) (OID, error) {
	t, _, err := cat.ParseType(text)
	return t, err
}

// ParseType reads a type and its modifier as they stand in a cast.
func (cat Catalog) ParseType(text string) (OID, int32, error) {
	invalid := pgerror.Newf(pgerrcode.SyntaxError, "invalid type name \"%s\"", text)
	if strings.TrimSpace(text) == "" || len(text) > maxTypeText {
		return 0, 0, invalid
	}
	tree, err := pg_query.Parse("SELECT CAST(NULL AS " + text + ")")
	if err != nil {
		if _, open := pg_query.Parse("SELECT NULL::" + text); open != nil {
			err = open // this error does not mention the added parenthesis
		}
		return 0, 0, pgerror.Newf(pgerrcode.SyntaxError, "%v", err)
	}
	cast := onlyTarget(tree).GetTypeCast()
	if cast == nil || cast.Arg.GetAConst() == nil || cast.TypeName.Setof {
		return 0, 0, invalid
	}
	t, typmod, err := cat.Type(cast.TypeName)
	if e, ok := err.(*pgerror.Error); ok {
		e.Position = 0 // the position refers to text, and not to the client's statement
	}
	return t, typmod, err
}

// onlyTarget returns the expression of a single SELECT with one column, and otherwise nil.
func onlyTarget(tree *pg_query.ParseResult) *pg_query.Node {
	if len(tree.Stmts) != 1 {
		return nil
	}
	if list := tree.Stmts[0].Stmt.GetSelectStmt().GetTargetList(); len(list) == 1 {
		return list[0].GetResTarget().Val
	}
	return nil
}

func (cat Catalog) procedureOID(text string) (OID, error) {
	parts, types, err := cat.nameAndTypes(text, false)
	if err != nil {
		return 0, err
	}
	schema, name, err := cat.qualified(parts)
	if err != nil {
		return 0, err
	}
	for _, p := range procsIn(schema, name) {
		if slices.Equal(datum.OIDs(p.Args), types) {
			return OID(p.OID), nil
		}
	}
	return 0, noProc(text)
}

func (cat Catalog) operatorOID(text string) (OID, error) {
	parts, types, err := cat.nameAndTypes(text, true)
	if err != nil {
		return 0, err
	}
	switch {
	case len(types) == 1:
		return 0, pgerror.Newf(pgerrcode.UndefinedParameter, "missing argument").WithHint("Use NONE to denote the missing argument of a unary operator.")
	case len(types) != 2:
		return 0, pgerror.Newf(pgerrcode.TooManyArguments, "too many arguments").WithHint("Provide two argument types for operator.")
	}
	schema, name, err := cat.qualified(parts)
	if err != nil && !pgerror.HasCode(err, pgerrcode.InvalidSchemaName) {
		return 0, err
	}
	for _, o := range operatorsIn(schema, name) {
		if OID(o.Left) == types[0] && OID(o.Right) == types[1] {
			return OID(o.OID), nil
		}
	}
	return 0, noOperator(text)
}

// nameAndTypes parses name(type, …). The word NONE, which stands for the missing operand of an operator, becomes the
// type 0.
func (cat Catalog) nameAndTypes(text string, allowNone bool) (parts []string, types []OID, err error) {
	open := indexUnquoted(text, "(")
	if open < 0 {
		return nil, nil, pgerror.Newf(pgerrcode.InvalidTextRepresentation, "expected a left parenthesis")
	}
	parts, ok := datum.ParseIdent(text[:open])
	if !ok {
		return nil, nil, pgerror.Newf(pgerrcode.InvalidName, "invalid name syntax")
	}
	rest, ok := strings.CutSuffix(strings.TrimSpace(text[open+1:]), ")")
	if !ok {
		return nil, nil, pgerror.Newf(pgerrcode.InvalidTextRepresentation, "expected a right parenthesis")
	}
	for more := strings.TrimSpace(rest) != ""; more; {
		arg := rest
		end := indexUnquoted(rest, ",")
		if more = end >= 0; more {
			arg, rest = rest[:end], rest[end+1:]
		}
		if !more && strings.TrimSpace(arg) == "" {
			return nil, nil, pgerror.Newf(pgerrcode.InvalidTextRepresentation, "expected a type name")
		}
		if allowNone && strings.EqualFold(strings.TrimSpace(arg), "none") {
			types = append(types, 0)
			continue
		}
		t, err := cat.typeOID(strings.TrimSpace(arg))
		if err != nil {
			return nil, nil, err
		}
		types = append(types, t)
	}
	return parts, types, nil
}

// indexUnquoted returns the index of the first char that is neither in quotes nor within parentheses or brackets, or
// -1.
func indexUnquoted(text, char string) int {
	quoted, depth := false, 0
	for i := range len(text) {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == char[0] && depth == 0:
			return i
		case c == '(' || c == '[':
			depth++
		case c == ')' || c == ']':
			depth--
		}
	}
	return -1
}
