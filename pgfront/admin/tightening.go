package admin

import (
	"cmp"
	"context"
	"crypto/sha256"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
)

// A further key, or NOT NULL, is added only to a table that has never had a row. Trimmed rows count, since a restore
// brings them back. Nothing locks the table meanwhile:
//
//  1. The table is found empty.
//  2. The catalog gets the rule. Once the sequencer has heard of it, it takes no row that violates it.
//  3. The rows that have arrived before that are tested. If one fails, the rule is taken back.
//
// It is not taken back for a row that obeys it: another instance of the program may have found the key, and relies on it.

// tightening is those steps for one statement. The zero value allows no such rule.
type tightening struct {
	table   state.Desc
	isEmpty bool
	unknown error // why step 1 has failed

	keys    []int // the numbers of the keys that the statement adds
	awaited []int // and of those for which another statement has not finished step 3
	notNull []int // the indexes of columns
}

// beginTightening is step 1. It precedes the reading of the columns, or else IF NOT EXISTS could miss a key, and then
// find the rows that have followed it.
func beginTightening(ctx context.Context, s Session, name string, actions []sql.ColumnAction) (t tightening) {
	known, _ := s.Cluster().Catalog.Snapshot().Stream(name)
	dependsOnRows := func(a sql.ColumnAction) bool {
		_, isKey := known.Schema.KeyNamed(a.Name)
		return a.Tightens() || (a.Verb == sql.DropCheck && isKey) // see errKeyLost
	}
	if !slices.ContainsFunc(actions, dependsOnRows) {
		return t
	}
	t.table, _, t.unknown = s.Cluster().Catalog.Names.Find(ctx, state.Ref{Name: name})
	if t.unknown == nil && t.table.Schema.IsTable() {
		last, err := s.Cluster().Engine.ReadPoint(ctx, t.table.ID, t.table.Config)
		t.isEmpty, t.unknown = last == 0 && err == nil, err
	}
	return t
}

// allow returns refusal unless the table is empty.
func (t *tightening) allow(refusal error) error {
	if t.isEmpty {
		return nil
	}
	return cmp.Or(t.unknown, refusal)
}

// finish is step 3, for the table as the statement has left it.
func (t *tightening) finish(ctx context.Context, s Session, changed state.Desc) error {
	if len(t.keys)+len(t.awaited)+len(t.notNull) == 0 {
		return nil
	}
	t.table = changed
	err := s.Cluster().Sequencer.AwaitChecked(ctx, changed)
	if err == nil {
		err = t.testRows(ctx, s)
	}
	if err == nil && len(t.keys)+len(t.awaited) > 0 {
		err = changeSame(ctx, s, changed, t.markValid)
	}
	if err == nil || len(t.keys)+len(t.notNull) == 0 {
		return err
	}
	warning := pgerror.Newf(pgerrcode.Warning, "the new unique keys and NOT NULL constraints of table \"%s\" were taken back", changed.Name).
		WithDetail("Any other change of the statement stays.")
	if changeSame(context.WithoutCancel(ctx), s, changed, t.takeBack) != nil {
		warning = pgerror.Newf(pgerrcode.Warning, "table \"%s\" may keep its new unique keys and NOT NULL constraints", changed.Name).
			WithDetail("They apply to new rows, but rows that have arrived during the statement may violate them.")
	}
	s.Notice("WARNING", warning)
	return err
}

// testedValuesMax bounds the memory of step 3.
const testedValuesMax = 1 << 18

func (t *tightening) testRows(ctx context.Context, s Session) error {
	type value struct {
		key int
		sum [sha256.Size]byte
	}
	schema, numbers, seen := t.table.Schema, slices.Concat(t.keys, t.awaited), make(map[value]bool)
	slices.Sort(numbers)
	numbers = slices.Compact(numbers)
	_, err := s.Cluster().Sequencer.Scan(ctx, t.table, 0, func(e *replication.Entry) error {
		for _, i := range t.notNull {
			if schema.IsNull(e.Data, i) {
				return pgerror.Newf(pgerrcode.NotNullViolation, "column \"%s\" of relation \"%s\" contains null values", schema.Columns[i].Name, t.table.Name)
			}
		}
		for _, n := range numbers {
			k := schema.FurtherKey(n)
			stored := k.Value(e.Data, nil)
			v := value{n, sha256.Sum256(stored)}
			if seen[v] {
				return errKeyNeedsEmpty(t.table.Name).WithDetail("%s is duplicated in rows that have arrived meanwhile.", rowcodec.DescribeKey(k, stored))
			}
			seen[v] = stored != nil
		}
		if len(seen) > testedValuesMax {
			return errKeyNeedsEmpty(t.table.Name).WithDetail("Too many rows have arrived before the key was validated.")
		}
		return nil
	})
	return err
}

func (t *tightening) markValid(schema *state.Schema) error {
	for _, n := range slices.Concat(t.keys, t.awaited) {
		if schema.FurtherKey(n).Dropped {
			return errChangedMeanwhile(t.table.Name)
		}
		schema.FurtherKey(n).NotValid = false
	}
	return nil
}

// takeBack leaves a key that another statement has validated.
func (t *tightening) takeBack(schema *state.Schema) error {
	for _, n := range t.keys {
		k := schema.FurtherKey(n)
		k.Dropped = k.Dropped || k.NotValid
	}
	for _, i := range t.notNull {
		d := schema.Columns[i].Current()
		d.NotNull = slices.Contains(schema.PrimaryColumns(), i+1)
		schema.Columns[i].Redefine(d)
	}
	return nil
}

// changeSame changes the schema of d, unless its name has passed to another table, or it has been recovered.
func changeSame(ctx context.Context, s Session, d state.Desc, edit func(*state.Schema) error) error {
	isSame := func(now state.Desc) error {
		if now.ID != d.ID || now.Config.Recovered != d.Config.Recovered || !now.Schema.Extends(d.Schema) {
			return errChangedMeanwhile(d.Name)
		}
		return nil
	}
	_, err := s.Cluster().Catalog.Statements.RedefineColumns(ctx, d.Name, isSame, edit)
	return warnUnheard(s, err)
}

func errChangedMeanwhile(table string) error {
	return pgerror.Newf(pgerrcode.SerializationFailure, "relation \"%s\" has changed during the statement", table).WithHint("Run it again.")
}
