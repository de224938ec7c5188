package insert

import (
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/rowrule"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/sequencer"
)

// A column is generated if it has a counter or a computed default. A draw from a counter is a round trip to the
// sequencer, so a statement draws for many rows at once. It draws no more numbers than it needs, because otherwise each
// statement would leave a gap.

// generatedColumns is the part of Columns that handles generated columns and CHECK constraints.
type generatedColumns struct {
	rules     *rowrule.Rules // nil unless Schema.HasRules is true
	generated []int          // the places of the generated columns in the layout
	counter   int            // the place of the counter; -1 if there is none
	next      int64          // the next unused number of those that the statement has drawn
}

func planGenerated(s *session.Session, desc state.Desc) (g generatedColumns, err error) {
	g.counter = -1
	if !desc.Schema.HasRules() {
		return g, nil
	}
	rel := session.StreamDesc(desc)
	if rel.Counter != nil {
		g.counter = rel.Counter.Column - reading.DataColumn
	}
	for place, c := range rel.Columns[reading.DataColumn:] {
		if c.Computed || place == g.counter {
			g.generated = append(g.generated, place)
		}
	}
	if desc.HasTrial() { // StreamDesc omits the checks that are still being validated
		rel.Checks = rowrule.Describe(desc.Name, rel.OID, desc.Schema).Checks
	}
	g.rules, err = rowrule.Plan(s.Admin().Planner, s.Node().Cache(), rel)
	return g, err
}

// generates reports whether a row's value for the column at a place has to be generated. isDefault is as for Encode.
func (g *Columns) generates(place int, isDefault []bool) bool {
	if !slices.Contains(g.generated, place) {
		return false
	}
	i := slices.Index(g.places, place)
	return i < 0 || (isDefault != nil && isDefault[i])
}

// generatesKey reports whether a row's key is generated, so that it differs each time the row is sent.
func (g *Columns) generatesKey(isDefault []bool) bool {
	key, keyed := g.desc.Schema.KeyIndex()
	return keyed && g.generated != nil && g.generates(g.desc.Schema.Visible(key), isDefault)
}

// Identifier returns the kind of generated value that distinguishes a row from the rows of all other statements, or 0
// if there is none.
func (g *Columns) Identifier(isDefault []bool) (kind sequencer.Generated) {
	for _, place := range g.generated {
		switch {
		case !g.generates(place, isDefault):
		case place == g.counter:
			kind = sequencer.DrawnNumber
		case g.rules.IsRandomUUID(place):
			return sequencer.RandomUUID
		}
	}
	return kind
}

// draw gets the numbers for the next count rows that need one.
func (g *Columns) draw(ctx context.Context, s *session.Session, count int) (err error) {
	if count > 0 {
		g.next, err = s.Counters().Draw(ctx, &g.desc, count)
	}
	return err
}

// generate fills in the generated columns of g.row.
func (g *Columns) generate(ctx context.Context, isDefault []bool) (err error) {
	for _, place := range g.generated {
		switch {
		case !g.generates(place, isDefault):
		case place == g.counter:
			g.row[place] = datum.Int(g.next)
			g.next++
		default:
			if g.row[place], err = g.rules.Default(ctx, place); err != nil {
				return err
			}
		}
	}
	return nil
}

// drawForValues gets the numbers for the rows of VALUES.
func (p *Plan) drawForValues(ctx context.Context) error {
	count := p.numberedRows()
	if err := p.session.Counters().DrawAhead(ctx, &p.desc, count, p.lookAhead); err != nil {
		return err
	}
	return p.given.draw(ctx, p.session, count)
}

// numberedRows returns how many rows of VALUES take a number from the counter.
func (p *Plan) numberedRows() (count int) {
	for n := 0; p.given.counter >= 0 && n < len(p.stmt.Rows); n++ {
		if p.given.generates(p.given.counter, p.defaultsOf(n)) {
			count++
		}
	}
	return count
}

// checkIdentity returns an error if the statement gives a value to a column that is GENERATED ALWAYS.
func (p *Plan) checkIdentity() error {
	g := p.given
	if g.counter < 0 || p.desc.Schema.Counter.Identity != state.Always || p.stmt.OverridingSystem {
		return nil
	}
	if g.generates(g.counter, p.defaultsOf(0)) && p.numberedRows() == len(p.stmt.Rows) {
		return nil
	}
	name := g.layout.Columns()[g.counter].Name
	return pgerror.Newf(pgerrcode.GeneratedAlways, "cannot insert a non-DEFAULT value into column \"%s\"", name).
		WithDetail("Column \"%s\" is an identity column defined as GENERATED ALWAYS.", name).WithHint("Use OVERRIDING SYSTEM VALUE to override.")
}

// UnnumberedRows buffers rows of a query or COPY, so that their counter numbers can be drawn in one round trip.
type UnnumberedRows struct {
	rows  [][]query.Value
	bytes int64
}

// Add keeps a copy of a row, and reports whether enough rows have gathered to draw their numbers.
func (u *UnnumberedRows) Add(row []query.Value) (full bool) {
	const maxRows, maxBytes = 4096, 512 << 10
	u.rows = append(u.rows, datum.CloneRow(row))
	for _, v := range row {
		u.bytes += v.Size()
	}
	return len(u.rows) >= maxRows || u.bytes >= maxBytes
}

// Bytes returns the memory of the rows.
func (u *UnnumberedRows) Bytes() int64 { return u.bytes }

// Flush draws the numbers, and passes the rows on with their indexes.
func (u *UnnumberedRows) Flush(ctx context.Context, s *session.Session, given *Columns, use func(int, []query.Value) error) error {
	rows := u.rows
	*u = UnnumberedRows{}
	err := given.draw(ctx, s, len(rows))
	for i := 0; i < len(rows) && err == nil; i++ {
		err = use(i, rows[i])
	}
	return err
}
