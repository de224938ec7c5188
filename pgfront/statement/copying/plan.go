package copying

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/pgfront/statement/insert"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/copyformat"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/rowcodec"
)

// Plan is COPY. It exchanges data with the client while it runs, so the protocol calls Transfer in place of Run.
type Plan struct {
	session *session.Session
	stmt    *sql.Copy
	options copyformat.Options

	desc  state.Desc
	given *insert.Columns // the columns of COPY FROM
	// These fields are the indexes of the columns entry_id and data in an input row, or in a row that is written in the
	// format "lines". An index is -1 if the column is absent.
	id, data int
	width    int

	source *statement.Select // the query of COPY TO

	restore  *state.CreateRequest // the stream that COPY walle.restore makes; otherwise nil
	access   *rights.AccessDump   // the restored stream's owner and grants; if nil, it gets those of a new stream
	archived bool                 // its entries go to the archive

	inheritance state.Inheritance // the inheritance of the restored stream

	onlyMissing bool // COPY walle.restore_roles has the option roles 'missing'
}

func (p *Plan) Params() []query.OID    { return nil }
func (p *Plan) Columns() []query.Field { return nil }

func (p *Plan) Run(context.Context, []query.Value) (*session.Result, error) {
	return nil, pgerror.Unsupported("COPY within another statement")
}

// ReadsInput reports whether the statement reads the client's messages while it runs.
func (p *Plan) ReadsInput() bool { return p.stmt.From }

// Source returns the query of COPY TO, or nil.
func (p *Plan) Source() *statement.Select { return p.source }

func IsFrom(stmt *sql.Copy) bool { return stmt.From }

func NewPlan(s *session.Session, stmt *sql.Copy, _ []query.OID, r *session.Resolver) (statement.Plan, error) {
	options, err := readCopyOptions(stmt)
	if err != nil {
		return nil, err
	}
	p := &Plan{session: s, stmt: stmt, options: options}
	if stmt.From {
		return p, planCopyFrom(s, p, r)
	}
	return p, planCopyTo(s, p, r)
}

// planCopyFrom checks the columns of COPY FROM, and the options that name columns.
func planCopyFrom(s *session.Session, p *Plan, r *session.Resolver) (err error) {
	if p.stmt.Where != nil {
		return pgerror.Unsupported("COPY … WHERE")
	}
	if p.desc, err = r.StreamFor(p.stmt, p.stmt.Stream); err != nil {
		return err
	}
	if p.given, err = insert.NewColumns(s, p.desc, p.stmt, p.stmt.Columns); err != nil {
		return err
	}
	p.id, p.data, p.width = p.given.ID(), p.given.IndexOfData(), len(p.given.Targets())
	if p.data < 0 && p.desc.Schema == nil {
		return rowcodec.NullError(p.desc.Name, "data")
	}
	if p.options.Format == copyformat.Lines && p.width > 1 {
		return errOneColumn
	}
	if err := p.checkForced("FORCE_NOT_NULL", p.options.ForceNotNull, p.inputColumns()); err != nil {
		return err
	}
	return p.checkForced("FORCE_NULL", p.options.ForceNull, p.inputColumns())
}

// planCopyTo plans what is copied out: a query, or columns of a stream.
func planCopyTo(s *session.Session, p *Plan, r *session.Resolver) error {
	var made statement.Plan
	var err error
	if p.stmt.Query == nil {
		if err := p.checkStreamColumns(r); err != nil {
			return err
		}
	}
	switch q := p.stmt.Query.(type) {
	case *sql.Select:
		made, err = statement.PlanSelect(s, q, nil, r)
	case *sql.TailStream:
		made, err = statement.PlanTail(s, q, nil, r)
	default:
		made, err = statement.PlanQuery(s, p.stmt, tableTree(p.stmt, p.tableColumns()), nil, r)
	}
	if err != nil {
		return err
	}
	p.source = made.(*statement.Select)
	if p.options.Format == copyformat.Lines {
		return p.rawLinesColumn()
	}
	var copied []string
	for _, f := range p.source.Columns() {
		copied = append(copied, f.Name)
	}
	return p.checkForced("FORCE_QUOTE", p.options.ForceQuote, copied)
}

// checkForced returns an error if a CSV option, such as FORCE_QUOTE, names a column that is not being copied.
func (p *Plan) checkForced(option string, named map[string]bool, copied []string) error {
	for _, name := range slices.Sorted(maps.Keys(named)) {
		switch {
		case slices.Contains(copied, name):
		case p.stmt.Query != nil:
			return &pgerror.Error{Code: pgerrcode.UndefinedColumn, Message: fmt.Sprintf("column \"%s\" does not exist", name)}
		case slices.ContainsFunc(session.StreamDesc(p.desc).Columns, func(c relation.Column) bool { return c.Name == name }):
			return &pgerror.Error{Code: pgerrcode.InvalidColumnReference, Message: fmt.Sprintf("%s column \"%s\" not referenced by COPY", option, name)}
		default:
			return &pgerror.Error{Code: pgerrcode.UndefinedColumn, Message: fmt.Sprintf("column \"%s\" of relation \"%s\" does not exist", name, p.stmt.Stream.Name)}
		}
	}
	return nil
}

// checkStreamColumns reports unknown columns with COPY's error message. The SELECT that COPY TO is rewritten into would
// word the error differently.
func (p *Plan) checkStreamColumns(r *session.Resolver) error {
	stmt := p.stmt
	if _, err := p.session.StreamName(stmt, stmt.Stream); err != nil {
		return nil // not a stream: the SELECT checks the columns
	}
	desc, err := r.StreamFor(stmt, stmt.Stream)
	if err != nil {
		return err
	}
	p.desc = desc
	for _, c := range stmt.Columns {
		known := slices.ContainsFunc(session.StreamDesc(desc).Columns, func(k relation.Column) bool { return k.Name == c.Name })
		if !known {
			return &pgerror.Error{Code: pgerrcode.UndefinedColumn, Message: fmt.Sprintf("column \"%s\" of relation \"%s\" does not exist", c.Name, desc.Name)}
		}
	}
	return nil
}

// tableTree returns the tree of SELECT columns FROM s. Without a list of columns, it selects all of them.
func tableTree(stmt *sql.Copy, columns []sql.Column) *pg_query.SelectStmt {
	var targets []*pg_query.Node
	for _, c := range columns {
		targets = append(targets, pg_query.MakeResTargetNodeWithVal(
			pg_query.MakeColumnRefNode([]*pg_query.Node{pg_query.MakeStrNode(c.Name)}, c.Location), c.Location))
	}
	if targets == nil {
		targets = []*pg_query.Node{pg_query.MakeResTargetNodeWithVal(
			pg_query.MakeColumnRefNode([]*pg_query.Node{pg_query.MakeAStarNode()}, -1), -1)}
	}
	from := pg_query.MakeFullRangeVarNode(stmt.Stream.Schema, stmt.Stream.Name, "", stmt.Stream.Location)
	from.GetRangeVar().Inh = true
	return &pg_query.SelectStmt{TargetList: targets, FromClause: []*pg_query.Node{from},
		LimitOption: pg_query.LimitOption_LIMIT_OPTION_DEFAULT, Op: pg_query.SetOperation_SETOP_NONE}
}

// Transfer runs the COPY, and returns the number for its command tag.
func (p *Plan) Transfer(ctx context.Context, client Client) (rows int64, err error) {
	switch {
	case p.restore != nil:
		return p.restoreStream(ctx, client)
	case IsRestore(p.stmt):
		return p.restoreRoles(ctx, client)
	case p.stmt.From:
		return p.copyFrom(ctx, client)
	}
	return p.copyTo(ctx, client)
}

// tableColumns returns the columns that COPY s TO reads, or nil for all. Without a column list, a stream with
// declared columns writes the columns that COPY s FROM expects. When writing data as lines, COPY reads whole entries,
// so that an error can name the entry.
func (p *Plan) tableColumns() (columns []sql.Column) {
	columns, lines := p.stmt.Columns, p.options.Format == copyformat.Lines
	switch {
	case p.desc.Schema == nil && lines && len(columns) == 1 && columns[0].Name == "data":
		return nil
	case p.desc.Schema != nil && !lines && len(columns) == 0:
		for i, c := range p.desc.Schema.Columns {
			if i+1 != p.desc.Schema.Version && !c.Dropped {
				columns = append(columns, sql.Column{Name: c.Name, Location: -1})
			}
		}
	}
	return columns
}

// rawLinesColumn finds the column that COPY … TO writes in the format "lines". That is the query's only column, or the
// stream's only column apart from the system columns. It also records the index of entry_id, for error messages.
func (p *Plan) rawLinesColumn() error {
	p.id, p.data = -1, 0
	fields := p.source.Columns()
	if len(fields) == 1 {
		return nil
	}
	_, chosen := p.stmt.Query.(*sql.Select)
	if chosen || len(p.stmt.Columns) > 1 || len(fields) != reading.DataColumn+1 || fields[reading.EntryColumn].Name != "entry_id" {
		return errOneColumn
	}
	p.id, p.data = reading.EntryColumn, reading.DataColumn
	return nil
}

var errOneColumn = &pgerror.Error{Code: pgerrcode.FeatureNotSupported, Message: "COPY in LINES mode has one column", Hint: "Name one column, or use another format."}

// codec returns the codec for the values of a COPY. For text and CSV it does no encoding conversion. Whole lines are
// converted instead, because in some encodings the second byte of a character can look like a backslash.
func (p *Plan) codec() *query.Codec {
	s := p.session
	if f := p.options.Format; f == copyformat.Binary || f == copyformat.Lines || s.Codec().Client == nil {
		return s.Codec()
	}
	codec := *s.Codec()
	codec.Client = nil
	return &codec
}
