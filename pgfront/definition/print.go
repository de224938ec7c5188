package definition

import (
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
)

func noun(req state.CreateRequest) string {
	return either(req.Consumer != nil, "CONSUMER", either(req.Schema.IsTable(), "TABLE", "STREAM"))
}

// statedOf returns what a statement has to say to create d.
func statedOf(snapshot *state.Snapshot, d state.Desc) subject {
	s, inherited := presentOf(snapshot, d), snapshot.Inherited(d)
	if inherited.Replicas || d.Pinned {
		s.Replicas = 0
	}
	if inherited.Regions {
		s.Regions = nil
	}
	if s.Lease != s.DefaultLease() { // ALTER can leave max_lease below the lease, which CREATE refuses
		s.Lease = d.ClaimLease()
	}
	return s
}

// createText returns the CREATE OR ALTER statement for d.
func createText(snapshot *state.Snapshot, d state.Desc) string {
	s := statedOf(snapshot, d)
	if s.hasWorkers() { // omit a pause, or each deployment of the printed file would pause the workers again
		s.Consumer = new(*s.Consumer)
		s.Consumer.Workers = s.workers().With(state.Retries{}, state.Flow{Paused: state.Off})
	}
	return "CREATE OR ALTER " + noun(s.CreateRequest) + " " + s.text()
}

// ConsumerText returns the statement that corresponds to a request, without the leading words CREATE CONSUMER.
func ConsumerText(req state.CreateRequest, stream state.Desc) string {
	req.Reads = stream.Name
	return subject{req, stream.Schema}.text()
}

// text prints the part of a CREATE statement that starts with the name.
func (s subject) text() string {
	text := quote.Name(s.Name)
	if s.Consumer != nil {
		text += " ON " + quote.Name(s.Reads)
	}
	if s.Schema != nil {
		text += " (\n    " + strings.Join(declarations(s.Schema), ",\n    ") + "\n)"
	}
	if assignments := Spell(s.settings(), " = "); assignments != nil {
		text += " WITH (" + strings.Join(assignments, ", ") + ")"
	}
	if filter := s.workers().Filter; filter != nil {
		text += " WHERE " + FilterText(s.columns, filter, quote.Literal)
	}
	return text
}

func declarations(schema *state.Schema) (list []string) {
	for i, c := range schema.Columns {
		if c.Dropped || i+1 == schema.Version {
			continue
		}
		unique := i+1 == schema.Key && schema.IsUnique()
		// Omit NOT NULL where the key's constraint implies it.
		c.NotNull = c.NotNull && (!unique || (schema.Table && schema.Unique == state.Unique))
		text := columnText(c) + either(needsNull(schema, i), " NULL", "")
		if counter, ok := schema.CounterIndex(); ok && i == counter {
			text = counterText(c, *schema.Counter)
		}
		if unique {
			text += either(schema.KeyName == "", "", " CONSTRAINT "+quote.Name(schema.KeyName)) + " " + string(schema.Unique)
		}
		list = append(list, text)
	}
	for _, k := range constraintsOf(schema) {
		list = append(list, constraintText(k))
	}
	for _, check := range schema.Checks {
		if !check.Dropped {
			list = append(list, checkText(check, schema)+either(check.NotValid, " NOT VALID", ""))
		}
	}
	return list
}

// Setting is an option with its value.
type Setting struct {
	Name  string
	Value string // as SQL
}

func (s Setting) unquoted() string {
	return s.Name + "=" + strings.ReplaceAll(strings.Trim(s.Value, "'"), "''", "'")
}

// Settings lists the options of a request that differ from their defaults. The parameter columns is the schema of the
// stream to which the options refer.
func Settings(req state.CreateRequest, columns *state.Schema) []Setting {
	return subject{req, columns}.settings()
}

// RelOptions is pg_class.reloptions of a stream: all options that walle schema prints.
func RelOptions(snapshot *state.Snapshot, d state.Desc) (list []string) {
	for _, s := range statedOf(snapshot, d).settings() {
		list = append(list, s.unquoted())
	}
	return list
}

// Alterable lists the options of d that differ from their defaults, and that ALTER can change. Each is name=value, without
// quotes, as in pg_class.reloptions.
func Alterable(snapshot *state.Snapshot, d state.Desc) []string {
	list := []string{}
	for _, s := range statedOf(snapshot, d).settings() {
		if o, _ := optionNamed(s.Name); o.class != fixed {
			list = append(list, s.unquoted())
		}
	}
	return list
}

// Spell formats each setting as its name and its value, with the given sign between them.
func Spell(settings []Setting, sign string) (list []string) {
	for _, s := range settings {
		list = append(list, s.Name+sign+s.Value)
	}
	return list
}

func (s subject) settings() (list []Setting) {
	var plain subject
	plain.Lease, plain.Shared = s.DefaultLease(), s.Schema.IsTable()
	if s.hasWorkers() {
		_, keyed := s.columns.KeyIndex()
		scheduled := s.workers().Due != 0
		workers := &state.Workers{Ordered: keyed && !scheduled, Retries: state.DefaultRetries()}
		hold := scheduled || !s.Consumer.Hold // otherwise the default depends on the role, so hold is always listed
		plain.Consumer, list = &state.Consumer{Hold: hold, Workers: workers}, []Setting{{"readers", "'any'"}}
	}
	for _, o := range options {
		if value := o.value(s); value != o.value(plain) {
			list = append(list, Setting{o.name, value})
		}
	}
	return list
}

// ColumnName returns the name of the column at a position, which is counted from 1. It returns "" if there is none.
func ColumnName(schema *state.Schema, position int) string {
	if schema == nil || position < 1 || position > len(schema.Columns) {
		return ""
	}
	return schema.Columns[position-1].Name
}

// FilterText returns the text that follows WHERE, or "" if f is nil. It quotes the constants with the function literal.
func FilterText(schema *state.Schema, f *state.Filter, literal func(string) string) string {
	if f == nil {
		return ""
	}
	constants := make([]string, len(f.Texts))
	for i, text := range f.Texts {
		constants[i] = literal(text)
	}
	return quote.Name(ColumnName(schema, f.Column)) + " IN (" + strings.Join(constants, ", ") + ")"
}
