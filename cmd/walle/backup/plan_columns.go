package backup

import (
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
)

// columnsAt returns the columns that a stream had at time t, which lies between two of its records. changes lists the
// changes to this stream's columns in the later record. later must extend earlier.
func columnsAt(t time.Time, earlier, later *state.Schema, changes []state.NameChange) *state.Schema {
	names := make([]string, len(later.Columns))
	for i, c := range earlier.Columns {
		names[i] = c.Name
	}
	known := make(map[int]bool)
	for _, c := range changes {
		switch {
		case c.Column > len(names): // a recovery of the catalog has lost this column
		case !c.At.After(t):
			names[c.Column-1] = c.To
		case !known[c.Column]:
			names[c.Column-1] = c.From
		}
		known[c.Column] = true
	}
	then := new(*later)
	then.Columns = nil
	for i, c := range later.Columns {
		if names[i] == "" {
			if slices.ContainsFunc(names[i:], func(name string) bool { return name != "" }) {
				return later // the catalog has forgotten some changes
			}
			break
		}
		c.Rewind(t)
		if !c.Dropped && then.Index(names[i]) >= 0 {
			return later
		}
		c.Name = names[i]
		then.Columns = append(then.Columns, c)
	}
	then.RewindChecks(t, earlier)
	then.RewindKeys(t)
	then.RewindLabels(earlier)
	for i := range then.Columns {
		if c := &then.Columns[i]; c.Dropped { // DROP COLUMN has removed its comment, and another column may have its name
			c.Comment = ""
		}
	}
	return then
}

// columnChanges indexes the changes of columns by stream.
func columnChanges(changes []state.NameChange) map[streamKey][]state.NameChange {
	index := make(map[streamKey][]state.NameChange)
	for _, c := range changes {
		if c.Column > 0 {
			index[changedKey(c)] = append(index[changedKey(c)], c)
		}
	}
	return index
}

// setColumns gives a job the columns of time t. later is its stream in the next record, and may be nil.
func (j *job) setColumns(t time.Time, later *stream, changes []state.NameChange) {
	switch {
	case j.Schema == nil:
	case later == nil: // the stream was dropped, so only the renames of its columns are known
		j.Schema, j.laterSchema = columnsAt(t, j.Schema, j.Schema, changes), j.Schema
	case later.Schema.Extends(j.Schema):
		then := columnsAt(t, j.Schema, later.Schema, changes)
		j.Schema, j.laterSchema = j.withKeptNames(then, later.Schema), later.Schema
		j.FormerColumns, j.Counted = later.FormerColumns, max(j.Counted, later.Counted)
	}
}

// withKeptNames returns a copy of the parameter then, which is the schema at a time between the job's record and a later
// one. If the key or the counter has the same name in both records, the copy gets that name. This is needed because a
// record does not store a default name, which is derived from the names of the table and the column. A rename by ALTER
// TABLE changes that default, but keeps the actual name.
func (j *job) withKeptNames(then, later *state.Schema) *state.Schema {
	then = new(*then)
	if name := later.KeyName; name != "" && name == j.Schema.OwnKeyName(j.Name) {
		then.NameOwnKey(j.as, name)
	}
	if later.Counter != nil && later.Counter.Name == j.Schema.SequenceName(j.Name) {
		then.NameCounter(j.as, later.Counter.Name)
	}
	return then
}

// formerColumns returns the former names of the columns that the job restores.
func (j *job) formerColumns() []state.FormerColumn {
	return slices.DeleteFunc(slices.Clone(j.FormerColumns), func(c state.FormerColumn) bool {
		return state.Inheritance{FormerColumns: []state.FormerColumn{c}}.Check(j.Schema) != nil
	})
}

// restoredSchema returns the schema to restore. It marks a check as not valid if rows were erased, or if the job
// includes rows that were trimmed before the check was added.
func (j *job) restoredSchema() *state.Schema {
	schema := *j.Schema
	schema.Checks = slices.Clone(schema.Checks)
	for i, c := range schema.Checks {
		schema.Checks[i].NotValid = c.NotValid || j.erasure != nil || (c.Since != 0 && j.Trimmed > j.Base.ID)
	}
	return &schema
}
