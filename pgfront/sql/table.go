package sql

import (
	"slices"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
)

type (
	// DropTable is DROP TABLE [IF EXISTS] t, … [CASCADE | RESTRICT] [FORCE].
	DropTable struct {
		Source
		Tables   []Name
		IfExists bool
		Cascade  bool
		Force    bool
	}
	// CreateSchema is CREATE SCHEMA IF NOT EXISTS public, which many tools send first.
	CreateSchema struct{ Source }

	// CheckDef is CHECK (…), after a column or on its own.
	CheckDef struct {
		Name      string // the name in CONSTRAINT name; "" if there is none
		Condition *pg_query.Node
		NotValid  bool
	}
	// CounterDef is the type serial, or GENERATED … AS IDENTITY.
	CounterDef struct {
		Identity string   // ALWAYS or BY DEFAULT; "" for serial
		Options  []Option // the options of the sequence
	}
)

func (*CreateSchema) Tag() string { return "CREATE SCHEMA" }

func (s *DropTable) Object() string {
	var names []string
	for _, n := range s.Tables {
		names = append(names, n.Name)
	}
	return objects(names)
}

func (s *DropTable) Parse(p *Parser) {
	s.IfExists = p.Maybe("if", "exists")
	for more := true; more && p.err == nil; more = p.maybePunct(',') {
		s.Tables = append(s.Tables, p.Name())
	}
	if s.Cascade = p.Maybe("cascade"); !s.Cascade {
		p.Maybe("restrict")
	}
	s.Force = p.Maybe("force")
}

const hintTableAs = "Use CREATE TABLE with a list of columns, and then INSERT … SELECT."

// tableClauses lists the clauses of CREATE TABLE that are refused, each identified by its first word.
var tableClauses = []struct{ word, what, hint string }{
	{"as", "CREATE TABLE AS", hintTableAs},
	{"partition", "partitioning", "Use one table. To remove old rows, add WITH (retention = '30d')."},
	{"of", "CREATE TABLE OF", "List the columns."},
	{"inherits", "INHERITS", "List the columns."},
	{"using", "USING", hintLeaveOut},
	{"on", "ON COMMIT", hintLeaveOut},
	{"tablespace", "TABLESPACE", "Leave it out. The options members and regions say where a table is stored."},
}

// parseTable reads what follows the name in CREATE TABLE.
func (s *CreateStream) parseTable(p *Parser) {
	s.Table, p.table = true, true
	rest := piece{scanned: p.scanned, tokens: p.tokens[p.next:]}
	for _, clause := range tableClauses {
		if i := rest.find(clause.word); i >= 0 {
			p.refuse(clause.what, clause.hint, rest.tokens[i].start-p.base)
		}
	}
	if !p.at(p.next, '(') {
		p.Unexpected()
		return
	}
	p.columnDefs(s)
	if !p.Maybe("without", "oids") && p.Maybe("with") {
		s.Options = slices.DeleteFunc(p.Options(), func(o Option) bool { return o.Name == "oids" && o.Value == "false" })
	}
}

// parseTable reads what follows ALTER TABLE [IF EXISTS].
func (s *AlterStream) parseTable(p *Parser) {
	s.Table, p.table = true, true
	p.Maybe("only")
	s.Stream = p.Name()
	p.maybePunct('*')
	rest := piece{scanned: p.scanned, tokens: p.tokens[p.next:]}
	switch at := p.peek().start - p.base; {
	case len(rest.tokens) == 0:
		p.Unexpected()
	case p.AtList("set"), p.AtList("reset"), rest.beginsWith([]string{"rename", "to"}), rest.beginsWith([]string{"owner", "to"}):
		s.Action = p.alterAction()
	case p.Maybe("rename", "constraint"):
		s.Action = RenameConstraint(p.renameColumn())
	case p.Maybe("set", "schema"):
		p.refuse("SET SCHEMA", hintFor("CREATE SCHEMA"), at)
	case p.Maybe("rename", "column"), p.Maybe("rename"):
		s.Action = p.renameColumn()
	default:
		s.Action = p.columnActions()
	}
}

func isCheck(c *pg_query.Constraint) bool { return c.GetContype() == pg_query.ConstrType_CONSTR_CHECK }

// checksOf returns the checks among some constraints.
func checksOf(constraints ...*pg_query.Node) (checks []CheckDef) {
	for _, node := range constraints {
		if c := node.GetConstraint(); isCheck(c) {
			checks = append(checks, CheckDef{Name: c.GetConname(), Condition: c.GetRawExpr(), NotValid: c.GetSkipValidation()})
		}
	}
	return checks
}

var serialTypes = map[string]string{
	"smallserial": "int2", "serial2": "int2", "serial": "int4", "serial4": "int4", "bigserial": "int8", "serial8": "int8",
}

// serial turns a column of type serial, smallserial or bigserial into an integer column with a counter.
func (p *Parser) serial(def *ColumnDef) {
	name, _ := simpleType(def.Type)
	if serialTypes[name] == "" {
		return
	}
	at := def.Type.GetLocation()
	if !p.table {
		p.refuse("a column of type "+name, hintNumbered, at)
	}
	def.Type.Names = []*pg_query.Node{pg_query.MakeStrNode(serialTypes[name])}
	def.Counter, def.NotNull = &CounterDef{}, true
}

// maybeSequenceName reads the clause DEFAULT nextval('name'), with which a serial column names its sequence. A serial
// column needs that form, because only an identity column has an option for the name.
func maybeSequenceName(def *ColumnDef, n *pg_query.Node) (o Option, ok bool) {
	call := n.GetFuncCall()
	names, args := call.GetFuncname(), call.GetArgs()
	if def.Counter == nil || def.Counter.Identity != "" || len(names) != 1 || names[0].GetString_().GetSval() != "nextval" || len(args) != 1 {
		return o, false
	}
	o = Option{Name: "sequence_name", Kind: OptionList, Location: call.GetLocation()}
	o.List, ok = datum.ParseIdent(args[0].GetAConst().GetSval().GetSval())
	return o, ok && len(o.List) > 0
}

func (p *Parser) identity(def *ColumnDef, c *pg_query.Constraint) {
	if !p.table {
		p.refuse("GENERATED AS IDENTITY", hintNumbered, c.GetLocation())
	}
	def.Counter, def.NotNull = &CounterDef{Identity: "BY DEFAULT"}, true
	if c.GetGeneratedWhen() == "a" {
		def.Counter.Identity = "ALWAYS"
	}
	for i, o := range options(c.GetOptions()) {
		if c.GetOptions()[i].GetDefElem().GetArg() != nil { // not NO MINVALUE or NO MAXVALUE
			def.Counter.Options = append(def.Counter.Options, o)
		}
	}
}

// otherTable handles the forms of CREATE … TABLE that are left to PostgreSQL's parser.
func otherTable(src Source, n *pg_query.RangeVar) Statement {
	if n.GetRelpersistence() == "u" {
		return &Unsupported{Source: src, What: "CREATE UNLOGGED TABLE", Hint: "Leave out UNLOGGED. For a single copy, add WITH (replicas = 1)."}
	}
	return &Unsupported{Source: src, What: "CREATE TEMPORARY TABLE", Hint: "Use WITH in the query, or CREATE TABLE and later DROP TABLE."}
}

// IsOperand reports whether a text can be embedded in a statement without changing how the rest is parsed. It must be
// a name, a call or a parenthesized expression, with no comment, parameter or semicolon.
func IsOperand(text string) bool {
	s, err := scan(text, maxTokens)
	if err != nil {
		return false
	}
	p, _ := s.cut(s.tokens)
	end := int32(0)
	for _, t := range p.tokens {
		if strings.Trim(text[end:t.start], " ") != "" || t.kind == tokenParam {
			return false
		}
		end = t.end
	}
	next := 0 // the index of the token after the name, if there is a name
	if !p.at(0, '(') {
		for next = 1; p.at(next, '.'); {
			next += 2
		}
	}
	return int(end) == len(text) && (next == len(p.tokens) || (p.at(next, '(') && p.closing(next) == len(p.tokens)-1))
}
