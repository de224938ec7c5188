package query

import (
	"context"
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/syntax"
)

// tail analyzes tail(stream [, first]). That function returns the rows of a stream from an entry on, and then keeps
// returning the rows that are appended. The parameter defined is the call's column definition list.
func (a *analyzer) tail(c *pg_query.FuncCall, as *pg_query.Alias, defined []*pg_query.Node, s *scope) (*source, error) {
	if len(c.Args) < 1 || len(c.Args) > 2 {
		return nil, pgerror.Newf(pgerrcode.UndefinedFunction, "function tail with %d arguments does not exist", len(c.Args)).
			WithHint("Write tail('stream') or tail('stream', first_entry_id).").At(c.Location)
	}
	if a.env.NoteTail != nil {
		a.env.NoteTail()
	}
	scan, err := a.tailScan(c, defined, s)
	if err != nil {
		return nil, err
	}
	scan.follow, a.hasTail = true, true
	if len(c.Args) == 2 {
		if scan.from, err = a.argument(c.Args[1], datum.Int8OID, s); err != nil {
			return nil, err
		}
	}
	return scanSource(scan, as, s)
}

// errNullStart refuses a null as the first entry. The null usually comes from max(entry_id) + 1 over no rows, where
// the user means the start of the stream. Treating it as the default would begin at the end instead.
var errNullStart = pgerror.Newf(pgerrcode.NullValueNotAllowedDataException, "the first entry of tail() must not be null").
	WithHint("Use coalesce(…, 1) to begin with the first entry, or leave the argument out to begin with the next one.")

func (a *analyzer) argument(n *pg_query.Node, t OID, s *scope) (expr, error) {
	e, err := a.expr(n, s)
	if err != nil {
		return nil, err
	}
	return a.coerce(e, t, -1, overload.ImplicitCast, syntax.Location(n))
}

// tailScan returns the scan for a call of tail(). If a literal names the stream, it is looked up now. Any other name
// is looked up when the scan begins, but the columns must be known now. They come from the column definition list, or
// else are those of a stream of bytes.
func (a *analyzer) tailScan(c *pg_query.FuncCall, defined []*pg_query.Node, s *scope) (*scanNode, error) {
	if c.Args[0].GetAConst().GetSval() != nil && defined == nil {
		rel, err := a.namedStream(c)
		if err != nil {
			return nil, err
		}
		return newScan(rel), nil
	}
	name, err := a.argument(c.Args[0], datum.TextOID, s)
	if err != nil {
		return nil, err
	}
	desc := relation.StreamDesc("tail", 0)
	if defined != nil {
		columns, err := a.definedColumns(defined)
		if err != nil {
			return nil, err
		}
		desc.Columns = mapped(columns, func(c outColumn) relation.Column { return relation.Column{Name: c.name, Type: c.t} })
		desc.EntryID, desc.AppendedAt = columnNamed(desc, "entry_id"), columnNamed(desc, "appended_at")
	}
	scan := newScan(&viewedStream{desc: desc})
	scan.name = name
	return scan, nil
}

func columnNamed(d *relation.Desc, name string) int {
	return slices.IndexFunc(d.Columns, func(c relation.Column) bool { return c.Name == name })
}

// stream looks up the stream of a tail whose name is computed, and not a literal.
func (n *scanNode) stream(f *frame) (relation.Relation, error) {
	v, err := n.name.eval(f)
	if err != nil {
		return nil, err
	}
	if v.IsNull() {
		return nil, pgerror.Newf(pgerrcode.NullValueNotAllowedDataException, "the stream of tail() must not be null")
	}
	a := &analyzer{catalog: f.run.env.catalog()}
	stream, err := a.stream(v.Str(), -1)
	if err == nil {
		err = f.run.env.mayRead(a.reads)
	}
	return stream, err
}

// viewedStream presents a stream whose name is computed with the columns that the statement was planned for. Until the
// scan begins, only desc is set.
type viewedStream struct {
	desc   *relation.Desc
	stream relation.Relation
	at     []int // for each column of desc, the index of the stream's column; -1 if it is not used
}

// viewStream finds the used columns of desc in a stream, by their names.
func viewStream(stream relation.Relation, desc *relation.Desc, used []bool) (relation.Relation, error) {
	const hint = "Unless a literal names the stream, list its columns: tail($1) AS t(entry_id bigint, name text)."
	v, have := &viewedStream{desc: desc, stream: stream}, stream.Desc()
	for i, c := range desc.Columns {
		at := columnNamed(have, c.Name)
		switch {
		case !used[i]:
			at = -1
		case at < 0:
			return nil, pgerror.Newf(pgerrcode.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist",
				c.Name, have.Name).WithHint(hint)
		case have.Columns[at].Type != c.Type:
			return nil, pgerror.Newf(pgerrcode.DatatypeMismatch, "column \"%s\" of relation \"%s\" is of type %s, not %s",
				c.Name, have.Name, datum.TypeName(have.Columns[at].Type), datum.TypeName(c.Type)).WithHint(hint)
		}
		v.at = append(v.at, at)
	}
	return v, nil
}

func (v *viewedStream) Desc() *relation.Desc { return v.desc }

// HasIndex implements relation.Indexed.
func (v *viewedStream) HasIndex(column int) bool {
	indexed, ok := v.stream.(relation.Indexed)
	return ok && indexed.HasIndex(v.at[column])
}

func (v *viewedStream) Scan(ctx context.Context, spec relation.ScanSpec) (Rows, error) {
	spec.Columns, spec.Prefilters = make([]bool, len(v.stream.Desc().Columns)), nil
	for _, at := range v.at {
		if at >= 0 {
			spec.Columns[at] = true
		}
	}
	spec.Keys = slices.Clone(spec.Keys)
	for i := range spec.Keys {
		spec.Keys[i].Column = v.at[spec.Keys[i].Column]
	}
	rows, err := v.stream.Scan(ctx, spec)
	if err != nil {
		return nil, err
	}
	return &viewedRows{Rows: rows, at: v.at, row: make([]Value, len(v.at))}, nil
}

type viewedRows struct {
	Rows
	at  []int
	row []Value
}

func (r *viewedRows) Row() []Value {
	row := r.Rows.Row()
	for i, at := range r.at {
		if at >= 0 {
			r.row[i] = row[at]
		}
	}
	return r.row
}
