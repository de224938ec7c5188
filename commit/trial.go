package commit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/pgname"
	"github.com/walle-log/walle/replication"
)

// A new key, check or NOT NULL is published only once all rows are known to satisfy it. Nothing locks the table meanwhile:
//
//  1. The table gets trial rules (state/trial.go). New statements apply a trial check, and the appends under way get time to
//     arrive. The trial key of a large table is Building: the members index it, so that the sequencer will not have to scan.
//  2. The checks become Fenced, and the keys stop Building. A trial that needs no time begins like that.
//  3. Once the sequencer has heard of that, it takes no row that violates them (S10). The rows are tested.
//
// The rules that the commit drops stay in force all that time, since it drops them only when it is published.
//
// Writers do not know the commit's new columns yet, and all their rows show one constant in each of them. So a trial rule
// has that constant in place of the column.

const (
	// appendGrace is the time in step 1. An empty table does not get it: that is most likely being set up.
	appendGrace = 500 * time.Millisecond
	// unindexedBytes is the size up to which a sequencer may scan a table for a new key.
	unindexedBytes = 256 << 10
)

// trial is the validation of one table.
type trial struct {
	table  state.DraftTable
	wanted Rules
	typeOf func(state.Definition) string // Commit.TypeOf

	last    replication.EntryID // of the table before step 1
	isLarge bool

	checks []state.Check
	keys   []state.UniqueKey
}

var errEnough = errors.New("the other entries are not needed")

// planTrial chooses the trial rules for some rules of a table.
func (c Commit) planTrial(ctx context.Context, table state.DraftTable, wanted Rules) (_ *trial, err error) {
	t := &trial{table: table, wanted: wanted, typeOf: c.TypeOf}
	d := c.current(table)
	if t.last, err = c.Engine.ReadPoint(ctx, d.ID, d.Config); err != nil {
		return nil, d.Ref().Named(err)
	}
	if len(wanted.Keys) > 0 {
		if t.isLarge, err = c.isLarge(ctx, d); err != nil {
			return nil, d.Ref().Named(err)
		}
	}
	for _, i := range wanted.NotNull {
		t.addNotNull(i)
	}
	for _, i := range wanted.Checks {
		t.addCheck(i)
	}
	for _, i := range wanted.Keys {
		t.addKey(table.After.Schema.Keys[i])
	}
	return t, nil
}

func (n Node) isLarge(ctx context.Context, d state.Desc) (bool, error) {
	bytes := 0
	_, err := n.Sequencer.Scan(ctx, d, 0, func(e *replication.Entry) error {
		bytes += e.Size()
		if bytes > unindexedBytes {
			return errEnough
		}
		return nil
	})
	if err == errEnough {
		return true, nil
	}
	return false, err
}

// never is the condition of a trial that can only succeed if the table stays empty.
func never() state.Expression { return state.Expression{{Text: "(false)"}} }

func (t *trial) addNotNull(column int) {
	name := t.table.After.Schema.Columns[column].Name + "_not_null"
	if t.isNew(column + 1) { // its constant is null
		t.add(state.Check{Name: name, Condition: never()})
	} else {
		t.add(state.Check{Name: name, Condition: state.NotNullCondition(column)})
	}
}

// addCheck dates the trial of a check that is NOT VALID so far like that check, since the rows that were made with it are fine.
func (t *trial) addCheck(i int) {
	before, c := t.table.Before.Schema, t.table.After.Schema.Checks[i]
	standIn := state.Check{Name: c.Name, Condition: t.onOldColumns(c.Condition)}
	if i < len(before.Checks) {
		if c.Since == 0 { // a restore has brought it, so all writers know it
			return
		}
		standIn.Since = c.Since
	}
	t.add(standIn)
}

func (t *trial) add(c state.Check) {
	_, isTestedBySequencer := c.NotNullColumn()
	c.Name, c.Fenced = t.nameFor(c.Name), isTestedBySequencer || t.last == 0
	t.checks = append(t.checks, c)
}

// addKey leaves the new columns out, which do not tell two rows apart. If one of them is null, all rows are exempt.
func (t *trial) addKey(k state.UniqueKey) {
	isNull := func(position int) bool {
		return t.isNew(position) && t.table.After.Schema.Columns[position-1].Missing() == nil
	}
	switch old := slices.DeleteFunc(slices.Clone(k.Columns), t.isNew); {
	case slices.ContainsFunc(k.Columns, isNull):
	case len(old) == 0:
		t.add(state.Check{Name: k.Name, Condition: never()})
	default:
		isIndexed := hasKeyOn(old, t.table.Before.Schema.EnforcedKeys())
		t.keys = append(t.keys, state.UniqueKey{Name: t.nameFor(k.Name), Columns: old, Building: t.isLarge && !isIndexed})
	}
}

// isNew reports whether the commit adds the column with a position, counted from 1.
func (t *trial) isNew(position int) bool { return position > len(t.table.Before.Schema.Columns) }

// onOldColumns returns a condition that means for the present columns what another means for those of the commit.
func (t *trial) onOldColumns(condition state.Expression) (list state.Expression) {
	before, after := t.table.Before.Schema, t.table.After.Schema
	for _, f := range condition {
		i, isColumn := f.ColumnIndex()
		switch {
		case isColumn && t.isNew(i+1):
			list = append(list, state.Fragment{Text: f.Text + t.constantOf(&after.Columns[i])})
		case isColumn && before.Columns[i].Type != after.Columns[i].Type:
			list = append(list, state.Fragment{Text: f.Text + "(", Column: f.Column}, state.Fragment{Text: "::" + t.typeOf(after.Columns[i].Current()) + ")"})
		default:
			list = append(list, f)
		}
	}
	return list
}

// constantOf returns the SQL for the value that a new column has in the rows that lack it. The text of a default keeps the
// digits that its first type rounds away.
func (t *trial) constantOf(c *state.Column) string {
	text := "NULL"
	if c.Missing() != nil {
		text = c.First().DefaultText
	}
	return fmt.Sprintf("((%s)::%s::%s)", text, t.typeOf(c.First()), t.typeOf(c.Current()))
}

// nameFor returns the name of a trial rule, which the errors of writers show.
func (t *trial) nameFor(rule string) string {
	const suffix = "_trial"
	taken := state.Schema{Checks: slices.Concat(t.table.Before.Schema.Checks, t.checks), Keys: slices.Concat(t.table.Before.Schema.Keys, t.keys)}
	return state.FreeName(pgname.Cut(rule, pgname.MaxLen-len(suffix))+suffix, func(name string) bool {
		_, isKey := taken.KeyNamed(name)
		return isKey || taken.CheckIndex(name) >= 0
	})
}

func (t *trial) needsGrace() bool {
	return slices.ContainsFunc(t.checks, func(c state.Check) bool { return !c.Fenced })
}

func (t *trial) isBuilding() bool {
	return slices.ContainsFunc(t.keys, func(k state.UniqueKey) bool { return k.Building })
}

// leavesKeyUnindexed reports whether a large table gets a key on a new column, which the members can index only once the
// commit is published. Until they have, each row with all columns of that key makes the sequencer scan.
func (t *trial) leavesKeyUnindexed() bool {
	return t.isLarge && slices.ContainsFunc(t.wanted.Keys, func(i int) bool {
		return slices.ContainsFunc(t.table.After.Schema.Keys[i].Columns, t.isNew)
	})
}
