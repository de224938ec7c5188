package insert

import (
	"context"
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/state"
	rowformat "github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/rowrule"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/sequencer"
)

// Columns are the columns for which INSERT or COPY gives values, in the statement's order.
type Columns struct {
	desc    state.Desc
	layout  *rowcodec.Layout
	targets []query.Target
	places  []int // each target's index in the layout; notDeclared for a system column
	id      int   // the index of entry_id in g.targets; -1 if entry_id is not given, or if the stream is shared
	version int   // the place of the version in the layout; -1 if the stream has none

	session   *session.Session
	oidPlaces []int // the places of the columns whose values can refer to relations

	defaults []query.Value // the default of each column of the layout
	row      []query.Value // scratch space of the same size
	named    rowformat.Set // the fields of the targets, once the method fields has computed them

	generatedColumns
}

// notDeclared is the place of entry_id, term and appended_at.
const notDeclared = -2

// NewColumns resolves a statement's column list. An empty list means all declared columns except the version, or the
// column "data" for a stream of bytes.
func NewColumns(s *session.Session, desc state.Desc, stmt sql.Statement, list []sql.Column) (_ *Columns, err error) {
	if err := checkPublishedVersion(s, desc, stmt); err != nil {
		return nil, err
	}
	g := &Columns{session: s, desc: desc, layout: rowcodec.New(desc.Name, desc.Schema), id: -1, version: -1}
	if place, ok := desc.Schema.VersionIndex(); ok {
		g.version = place
		if desc.Schema.Table {
			g.layout.Rename(place, s.DescribeStream(desc).Columns[reading.DataColumn+place].Name)
		}
	}
	if g.generatedColumns, err = planGenerated(s, desc); err != nil {
		return nil, err
	}
	for place, c := range g.layout.Columns() {
		if rowrule.HoldsOIDs(c.Type) {
			g.oidPlaces = append(g.oidPlaces, place)
		}
	}
	g.defaults = g.layout.Defaults()
	g.row = make([]query.Value, len(g.defaults))
	if len(list) == 0 {
		for place := range g.layout.Columns() {
			if place != g.version {
				g.add(place).Optional = true
			}
		}
	}
	for _, c := range list {
		if err := g.addNamed(stmt, c.Name); err != nil {
			err.Position = stmt.Position(c.Location)
			return nil, err
		}
	}
	return g, nil
}

// Targets returns the columns.
func (g *Columns) Targets() []query.Target { return g.targets }

// ID returns the index of entry_id among the columns, or -1.
func (g *Columns) ID() int { return g.id }

// IndexOfData returns the index of the stream's first declared column, or of the column "data" in a stream of bytes. It
// returns -1 if the statement does not give that column.
func (g *Columns) IndexOfData() int { return slices.Index(g.places, 0) }

// HasVersion reports whether the version is among the columns.
func (g *Columns) HasVersion() bool { return slices.Contains(g.places, g.version) }

// NeedsNumbers reports whether the stream has a counter that is not among the columns.
func (g *Columns) NeedsNumbers() bool { return g.generates(g.counter, nil) }

// addNamed adds a column of the list. An INSERT into a shared stream may name entry_id, term and appended_at, as long as
// it gives them no values: postgres_fdw and some ORMs name all columns.
func (g *Columns) addNamed(stmt sql.Statement, name string) *pgerror.Error {
	_, copies := stmt.(*sql.Copy)
	switch place := g.layout.Index(name); {
	case slices.ContainsFunc(g.targets, func(t query.Target) bool { return t.Name == name }):
		return pgerror.Newf(pgerrcode.DuplicateColumn, "column \"%s\" specified more than once", name)
	case place >= 0:
		g.add(place)
		return nil
	case name != "entry_id" && name != "term" && name != "appended_at":
		return pgerror.Newf(pgerrcode.UndefinedColumn,
			"column \"%s\" of relation \"%s\" does not exist", name, g.desc.Name)
	case g.desc.Shared && copies:
		return errAssigned(name)
	case g.desc.Shared:
	case name == "entry_id":
		g.id = len(g.targets)
	default:
		return pgerror.Newf(pgerrcode.GeneratedAlways, "cannot insert into column \"%s\"", name).
			WithDetail("The writer's node sets its value.").WithHint("Leave it out.")
	}
	target := query.Target{Name: name, Type: datum.Int8OID, Typmod: -1}
	if name == "appended_at" {
		target.Type = datum.TimestamptzOID
	}
	g.targets, g.places = append(g.targets, target), append(g.places, notDeclared)
	return nil
}

// add adds the column at a place of the layout.
func (g *Columns) add(place int) *query.Target {
	c := &g.layout.Columns()[place]
	target := query.Target{Name: c.Name, Type: c.Type, Typmod: c.Typmod(), Default: &g.defaults[place]}
	g.targets, g.places = append(g.targets, target), append(g.places, place)
	return &g.targets[len(g.targets)-1]
}

// keep drops all but the first n columns, for a statement that has no list and fewer values.
func (g *Columns) keep(n int) { g.targets, g.places = g.targets[:n], g.places[:n] }

// Encode returns the data of an entry with the given values. isDefault marks the values that were DEFAULT, and may be
// nil.
func (g *Columns) Encode(ctx context.Context, codec *query.Codec, values []query.Value, isDefault []bool) ([]byte, error) {
	copy(g.row, g.defaults)
	defer clear(g.row) // a prepared statement must not keep the values
	for i, place := range g.places {
		switch {
		case isDefault != nil && isDefault[i]:
		case place >= 0:
			g.row[place] = values[i]
		case g.desc.Shared && !values[i].IsNull():
			return nil, errAssigned(g.targets[i].Name)
		}
	}
	if g.version >= 0 {
		if version := g.row[g.version]; version.IsNull() {
			g.row[g.version] = datum.Int(0) // the sequencer assigns the version
		} else if version.Int() < 1 {
			return nil, errVersionNotPositive(g.desc.Name, version.Int())
		} else if version.Int() > 1 && g.desc.Schema.IsUnique() {
			return nil, errVersionNotFirst(g.desc.Name, version.Int())
		}
	}
	if g.rules == nil {
		return g.encodeRow(codec)
	}
	if err := g.generate(ctx, isDefault); err != nil {
		return nil, err
	}
	data, err := g.encodeRow(codec) // NOT NULL comes before the checks, as in PostgreSQL
	if err != nil {
		return nil, err
	}
	return data, g.rules.Check(ctx, codec, g.row)
}

func (g *Columns) encodeRow(codec *query.Codec) ([]byte, error) {
	for _, place := range g.oidPlaces {
		if err := rowrule.CheckFinalOIDs(g.session.Catalog(), g.layout.Columns()[place].Type, g.row[place]); err != nil {
			return nil, err
		}
	}
	size := 0
	for i := range g.row {
		size += len(g.row[i].Str())
	}
	if size <= wire.ShortMax || g.desc.Schema == nil {
		return g.layout.Encode(g.row)
	}
	// The size is doubled to cover both the fields and the entry that is made of them.
	entry, err := codec.Build(2*int64(size), func() (query.Value, error) {
		data, err := g.layout.Encode(g.row)
		return datum.Bytes(data), err
	})
	return entry.Bytes(), err
}

// fields returns the set of fields for which a row has explicit values. isDefault is as for Encode.
func (g *Columns) fields(isDefault []bool) rowformat.Set {
	if g.desc.Schema == nil || isDefault == nil && g.named != "" {
		return g.named
	}
	given := make([]bool, len(g.defaults))
	for i, place := range g.places {
		if place >= 0 {
			given[place] = isDefault == nil || !isDefault[i]
		}
	}
	fields := g.layout.Fields(given)
	if isDefault == nil {
		g.named = fields
	}
	return fields
}

// omitDefaults handles DEFAULT in a VALUES list that is planned as a query, as in WITH … INSERT … VALUES (DEFAULT, 1).
// A column that is DEFAULT in every row counts as omitted.
//
// The query fills in constant defaults, but generated ones, such as serial numbers, are left to Encode. So if the
// stream has generated columns, omitDefaults returns the isDefault list for Encode. All rows share that list, so a
// generated column must be DEFAULT in all rows or in none.
func (g *Columns) omitDefaults(rows []*pg_query.Node) ([]bool, error) {
	isDefault := make([]bool, len(g.targets))
	for i := range isDefault {
		hasValue := func(row *pg_query.Node) bool {
			items := row.GetList().GetItems()
			return i >= len(items) || items[i].GetSetToDefault() == nil
		}
		isDefault[i] = len(rows) > 0 && !slices.ContainsFunc(rows, hasValue)
		lacksValue := func(row *pg_query.Node) bool { return !hasValue(row) }
		if !isDefault[i] && slices.Contains(g.generated, g.places[i]) && slices.ContainsFunc(rows, lacksValue) {
			return nil, pgerror.Unsupported("WITH before rows that mix DEFAULT and values for column \"%s\"", g.targets[i].Name).
				WithHint("Use two statements, or subqueries in place of WITH.")
		}
	}
	g.named = g.fields(isDefault)
	if g.generated == nil {
		return nil, nil
	}
	return isDefault, nil
}

// StillMeant returns an error if the name of one of the statement's columns now belongs to a different column. That
// can happen after two changes of the stream since planning, or on a node that had not heard of the changes. Such a
// node may also have missed a redefinition of a column until it confirmed its claim.
func (g *Columns) StillMeant(s *session.Session) error {
	if g.desc.Schema == nil {
		return nil
	}
	now, ok := s.Catalog().StreamByID(g.desc.ID)
	if !ok || now.Schema == g.desc.Schema {
		return nil
	}
	isRolledBack := !now.Schema.Extends(g.desc.Schema)
	if isRolledBack || sequencer.PlannedAt(s.Tx().StatementTime(), g.desc.Schema).Misses(now.Schema) {
		return reading.ErrColumnsChanged(g.desc.Name)
	}
	for _, target := range g.targets {
		if place := now.Schema.Index(target.Name); place >= 0 && place != g.desc.Schema.Index(target.Name) {
			return reading.ErrColumnsChanged(g.desc.Name)
		}
	}
	return nil
}
