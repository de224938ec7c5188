package insert

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/sequencer"
)

// conflictTarget lists the columns that ON CONFLICT names, either directly or through a constraint.
type conflictTarget []string

// is reports whether the target has exactly these columns, in any order.
func (t conflictTarget) is(columns ...string) bool {
	missing := func(name string) bool { return !slices.Contains(t, name) }
	surplus := func(name string) bool { return !slices.Contains(columns, name) }
	return !slices.ContainsFunc(columns, missing) && !slices.ContainsFunc(t, surplus)
}

// planConflict plans ON CONFLICT. p.onConflict remains sequencer.Fail if no sequencer has to skip rows.
func (p *Plan) planConflict() error {
	if !p.stmt.OnConflictDoNothing {
		return nil
	}
	target, err := p.conflictTarget()
	if err != nil {
		return err
	}
	p.hasTarget = len(target) > 0
	for _, k := range p.desc.Schema.FurtherKeys() {
		switch {
		case target.is():
			p.onConflict = sequencer.SkipSame
			return nil
		case target.is(k.ColumnNames()...) && !k.Building && !p.desc.Mark.IsTrialKey(k.Number):
			p.onConflict = sequencer.SkipFurther(k.Number)
			return nil
		}
	}
	return p.planKeyConflict(target)
}

// planKeyConflict is planConflict for an empty target, entry_id, or the stream's main key.
func (p *Plan) planKeyConflict(target conflictTarget) error {
	index, keyed := p.desc.Schema.KeyIndex()
	switch {
	case target.is("entry_id"), target.is() && !(p.desc.Shared && keyed):
		return nil
	case !p.desc.Shared:
		return errNoSuchConstraint().WithHint("Entries are unique by entry_id.")
	case !keyed && p.desc.Schema.HasFurtherKeys():
		return errNoSuchConstraint().WithHint(hintConflictTarget)
	case !keyed:
		return errNoSuchConstraint().WithHint("The stream has no key, so its rows have no conflicts.")
	}
	switch key := p.desc.Schema.Columns[index].Name; {
	case target.is(key):
		p.onConflict = sequencer.SkipKnown
	case p.desc.Schema.IsUnique() && p.desc.Schema.HasFurtherKeys():
		return errNoSuchConstraint().WithHint(hintConflictTarget)
	case !target.is() && p.desc.Schema.Table && p.desc.Schema.IsUnique():
		return errNoSuchConstraint().WithHint("Use ON CONFLICT (%s).", quote.Name(key))
	case !target.is() && !target.is(key, p.desc.Schema.VersionName()):
		return errNoSuchConstraint().WithHint("Use ON CONFLICT (%s, version) to repeat a version, "+
			"or ON CONFLICT (%[1]s) to skip keys that exist.", quote.Name(key))
	case p.desc.Schema.IsUnique(), slices.Contains(p.given.places, p.given.version):
		p.onConflict = sequencer.SkipSame
	}
	return nil
}

func (p *Plan) conflictTarget() (target conflictTarget, err error) {
	if name := p.stmt.ConflictConstraint; name != "" {
		return constraintColumns(p.desc, name)
	}
	for _, c := range p.stmt.ConflictColumns {
		if !slices.ContainsFunc(session.StreamDesc(p.desc).Columns, func(k relation.Column) bool { return k.Name == c.Name }) {
			return nil, pgerror.Newf(pgerrcode.UndefinedColumn, "column \"%s\" does not exist", c.Name).At(c.Location)
		}
		target = append(target, c.Name)
	}
	return target, nil
}

// constraintColumns returns the columns of a constraint that the catalogs show, or that an error may name.
func constraintColumns(desc state.Desc, name string) (conflictTarget, error) {
	if k, ok := desc.Schema.KeyNamed(name); ok && k.Constraint != state.NotUnique {
		return k.ColumnNames(), nil
	}
	for _, k := range pgcatalog.IndexesOf(session.StreamDesc(desc)) {
		if k.Unique && k.Name() == name {
			return k.ColumnNames(), nil
		}
	}
	if key, keyed := desc.Schema.KeyIndex(); keyed && desc.Shared && name == pgcatalog.VersionKeyName(desc.Name) {
		return conflictTarget{desc.Schema.Columns[key].Name, desc.Schema.VersionName()}, nil
	}
	return nil, pgerror.Newf(pgerrcode.UndefinedObject,
		"constraint \"%s\" for table \"%s\" does not exist", name, desc.Name)
}

// arbiters returns the unique keys on which a conflict makes ON CONFLICT skip a row, whatever its other values are.
// Each key is a list of column places in the layout.
func (p *Plan) arbiters() (list [][]int) {
	schema, anyKey := p.desc.Schema, p.onConflict == sequencer.SkipSame
	if p.onConflict == sequencer.SkipKnown || (anyKey && schema.IsUnique()) {
		list = append(list, []int{schema.Visible(schema.Key - 1)})
	}
	anyKey = anyKey && (p.given.version < 0 || !slices.Contains(p.given.places, p.given.version))
	for _, k := range p.desc.SchemaWithoutTrial().EnforcedKeys() {
		if anyKey || p.onConflict.Further() == k.Number {
			var places []int
			for _, position := range k.Columns {
				places = append(places, schema.Visible(position-1))
			}
			list = append(list, places)
		}
	}
	return list
}

const hintConflictTarget = "Name all columns of one unique key, or leave the target out."

func errNoSuchConstraint() *pgerror.Error {
	return pgerror.Newf(pgerrcode.InvalidColumnReference,
		"there is no unique or exclusion constraint matching the ON CONFLICT specification")
}
