package commit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/pgname"
	"github.com/walle-log/walle/replication"
)

// A new key, check or NOT NULL is published only once all rows are known to satisfy it. Appends go on meanwhile:
//
//  1. The table gets trial rules (state/trial.go). New statements apply a trial check, and the appends under way get time to
//     arrive. The trial key of a large table is Building: the members index it, so that the sequencer will not have to scan.
//  2. The trial checks become Fenced, and the trial keys stop Building. A rule that needs no wait begins in this state.
//  3. Once the sequencer has heard of step 2, it takes no row that may violate the trial rules (rule S10 of package
//     sequencer). Then the existing rows are tested.
//
// The rules that the commit drops stay in force all that time, since it drops them only when it is published.
//
// Writers do not know the commit's new columns yet. Their rows will show a constant in each new column: its default, or
// null. So a trial rule has that constant in place of the column.

const (
	// appendGrace is how long step 1 waits for the appends that are under way. There is no wait for an empty table,
	// which is most likely just being set up.
	appendGrace = 500 * time.Millisecond
	// unindexedBytes is the size up to which a sequencer may scan a table for a new key.
	unindexedBytes = 256 << 10
)

// trial is the validation of one table.
type trial struct {
	table  state.DraftTable
	wanted Rules
	typeOf func(state.Definition) string // Commit.TypeOf

	last    replication.EntryID // the table's last entry before step 1
	isLarge bool

	checks []state.Check
	keys   []state.UniqueKey
}

var errEnough = errors.New("the other entries are not needed")

// trialsAtOnce is the number of tables for which a commit waits for other nodes at the same time.
const trialsAtOnce = 32

// forTrials calls the function ask for each trial, with many calls running at a time. It returns the error of the first
// trial that has failed.
func forTrials(trials []*trial, ask func(*trial) error) error {
	for some := range slices.Chunk(trials, trialsAtOnce) {
		errs := make([]error, len(some))
		var running sync.WaitGroup
		for i, t := range some {
			running.Go(func() { errs[i] = ask(t) })
		}
		running.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	return nil
}

// measure finds out where the table of a trial ends, and whether it is large.
func (n Node) measure(ctx context.Context, t *trial) (err error) {
	d := n.current(t.table)
	t.last, err = n.Engine.ReadPoint(ctx, d.ID, d.Config)
	if err == nil && len(t.wanted.Keys) > 0 {
		t.isLarge, err = n.isLarge(ctx, d)
	}
	return d.Ref().Named(err)
}

// chooseRules chooses the trial rules of a table that has been measured.
func (t *trial) chooseRules() {
	for _, i := range t.wanted.NotNull {
		t.addNotNull(i)
	}
	for _, i := range t.wanted.Checks {
		t.addCheck(i)
	}
	for _, i := range t.wanted.Keys {
		t.addKey(t.table.After.Schema.Keys[i])
	}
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

// never returns a condition that rejects every row. It stands in for a rule that holds only while the table is empty.
func never() state.Expression { return state.Expression{{Text: "(false)"}} }

func (t *trial) addNotNull(column int) {
	name := t.table.After.Schema.Columns[column].Name + "_not_null"
	if t.isNew(column + 1) { // a new column is null in all rows that lack it
		t.add(state.Check{Name: name, Condition: never()})
	} else {
		t.add(state.Check{Name: name, Condition: state.NotNullCondition(column)})
	}
}

// addCheck adds a trial rule for the check with index i. If the check already exists as NOT VALID, the trial rule
// inherits its Since: writers that knew the check have applied it to their rows.
func (t *trial) addCheck(i int) {
	before, c := t.table.Before.Schema, t.table.After.Schema.Checks[i]
	standIn := state.Check{Name: c.Name, Condition: t.onOldColumns(c.Condition)}
	if i < len(before.Checks) {
		if c.Since == 0 { // the check came with a restore, so all writers know it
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

// addKey adds a trial rule for a unique key. It omits the key's new columns, which have the same value in all rows and
// so cannot tell two rows apart. If a new column is null, no rows can conflict, and no trial rule is needed.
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

// isNew reports whether the column at position, counted from 1, is one that the commit adds.
func (t *trial) isNew(position int) bool { return position > len(t.table.Before.Schema.Columns) }

// onOldColumns rewrites a condition on the table's new schema into an equivalent one on its current schema. New
// columns become constants, and columns whose type changes get a cast.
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

// constantOf returns the SQL for the value that a new column has in the rows that lack it. The value is cast to the
// column's original type first, because the text of the default may have digits that this type rounds away.
func (t *trial) constantOf(c *state.Column) string {
	text := "NULL"
	if c.Missing() != nil {
		text = c.First().DefaultText
	}
	return fmt.Sprintf("((%s)::%s::%s)", text, t.typeOf(c.First()), t.typeOf(c.Current()))
}

// nameFor returns an unused name for a trial rule. Writers that violate the trial rule see this name in their errors.
func (t *trial) nameFor(rule string) string {
	const suffix = "_trial"
	taken := state.Schema{Checks: slices.Concat(t.table.Before.Schema.Checks, t.checks), Keys: slices.Concat(t.table.Before.Schema.Keys, t.keys)}
	return state.FreeName(pgname.Cut(rule, pgname.MaxLen-len(suffix))+suffix, func(name string) bool {
		_, isKey := taken.KeyNamed(name)
		return isKey || taken.CheckIndex(name) >= 0
	})
}

func (t *trial) hasRules() bool { return len(t.checks)+len(t.keys) > 0 }

func (t *trial) needsGrace() bool {
	return slices.ContainsFunc(t.checks, func(c state.Check) bool { return !c.Fenced })
}

func (t *trial) isBuilding() bool {
	return slices.ContainsFunc(t.keys, func(k state.UniqueKey) bool { return k.Building })
}

// leavesKeyUnindexed reports whether a large table gets a key on a new column. The members can index such a key only
// after the commit is published. Until they have done so, the sequencer scans the table for each row that has values
// in all columns of the key.
func (t *trial) leavesKeyUnindexed() bool {
	return t.isLarge && slices.ContainsFunc(t.wanted.Keys, func(i int) bool {
		return slices.ContainsFunc(t.table.After.Schema.Keys[i].Columns, t.isNew)
	})
}
