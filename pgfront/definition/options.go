package definition

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/internal/size"
	"github.com/walle-log/walle/query/datum"
)

// subject is the stated or the present definition of a stream or a consumer.
type subject struct {
	state.CreateRequest
	columns *state.Schema // the columns to which the options refer; for a consumer, those of its stream
}

func presentOf(snapshot *state.Snapshot, d state.Desc) subject {
	s := subject{snapshot.Stated(d), d.Schema}
	if d.Consumer != nil {
		stream, _ := snapshot.StreamByID(d.Consumer.Stream)
		s.Reads, s.columns = stream.Name, stream.Schema
	}
	return s
}

func (s subject) hasWorkers() bool { return s.Consumer != nil && s.Consumer.Workers != nil }

// workers returns zero unless s is a consumer with workers.
func (s subject) workers() state.Workers {
	if !s.hasWorkers() {
		return state.Workers{}
	}
	return *s.Consumer.Workers
}

// option is an option of CREATE STREAM or CREATE CONSUMER.
type option struct {
	name  string
	class class
	value func(subject) string // returns the value as SQL. Equal values have equal texts, however they were written
}

type class int

const (
	alterable class = iota
	fixed           // only CREATE sets it
	placing         // it decides where the replicas are
)

// unset is the value of an option that SQL expresses only by leaving the option out.
const unset = "unset"

// options lists all options, in the order in which they are printed. Backups use this table too.
var options = []option{
	{"writers", fixed, func(s subject) string { return either(s.Shared, "'any'", "'one'") }},
	{"key", fixed, keyText},
	{"retries", alterable, func(s subject) string { return either(s.RowRetries == state.On, "'row'", "'group'") }},
	{"retention", alterable, func(s subject) string { return durationText(s.Retention.Age, "-1") }},
	{"retention_bytes", alterable, func(s subject) string { return SizeLiteral(s.Retention.Bytes) }},
	{"expiring_keys", alterable, func(s subject) string { return strconv.FormatBool(s.ExpiringKeys == state.On) }},
	{"local_retention", alterable, func(s subject) string { return durationText(s.Local.Age, "-1") }},
	{"local_bytes", alterable, func(s subject) string { return SizeLiteral(s.Local.Bytes) }},
	{"independent", alterable, func(s subject) string { return strconv.FormatBool(s.Independent == state.On) }},
	{"service", alterable, func(s subject) string { return either(s.Service == "", unset, quote.Literal(s.Service)) }},

	{"readers", fixed, func(s subject) string { return either(s.hasWorkers(), "'any'", "'one'") }},
	{"ordered", fixed, func(s subject) string { return strconv.FormatBool(s.workers().Ordered) }},
	{"due", fixed, func(s subject) string { return columnOption(s.columns, s.workers().Due) }},
	{"hold", alterable, func(s subject) string { return strconv.FormatBool(s.Consumer != nil && s.Consumer.Hold) }},
	{"timeout", alterable, func(s subject) string { return durationText(s.workers().Timeout, unset) }},
	{"max_attempts", alterable, func(s subject) string { return countText(s.workers().MaxAttempts) }},
	{"retry_for", alterable, func(s subject) string { return durationText(s.workers().For, unset) }},
	{"retry_delay", alterable, func(s subject) string { return durationText(s.workers().Delay, unset) }},
	{"max_retry_delay", alterable, func(s subject) string { return durationText(s.workers().MaxDelay, unset) }},
	{"max_in_flight", alterable, func(s subject) string { return countText(s.workers().MaxInFlight) }},
	{"paused", alterable, func(s subject) string { return strconv.FormatBool(s.workers().Paused == state.On) }},

	{"lease", alterable, func(s subject) string { return durationText(cmp.Or(s.Lease, s.DefaultLease()), unset) }},
	{"max_lease", alterable, func(s subject) string { return durationText(s.MaxLease, "-1") }},
	{"metrics", alterable, func(s subject) string { return strconv.FormatBool(s.Metrics == state.On) }},
	{"replicas", placing, func(s subject) string { return countText(s.Replicas) }},
	{"members", placing, func(s subject) string { return either(s.Members == nil, unset, namesText(s.Members)) }},
	{"regions", placing, func(s subject) string { return namesText(s.Regions) }},
}

func optionNamed(name string) (o option, ok bool) {
	if i := slices.IndexFunc(options, func(o option) bool { return o.name == name }); i >= 0 {
		return options[i], true
	}
	return o, false
}

// OptionNames lists all options.
func OptionNames() (names []string) {
	for _, o := range options {
		names = append(names, o.name)
	}
	return names
}

// IsOption reports whether an option of CREATE is part of a definition. The other options carry state for a restore.
func IsOption(name string) bool { return slices.Contains(OptionNames(), name) }

func either(condition bool, yes, no string) string {
	if condition {
		return yes
	}
	return no
}

func keyText(s subject) string {
	// The option "key" can be omitted if a constraint implies it. If the table has several UNIQUE constraints, the
	// option is needed, because none of them becomes the main key automatically.
	if s.Schema == nil || s.Schema.Unique == state.PrimaryKey || (s.Schema.IsUnique() && len(constraintsOf(s.Schema)) == 0) {
		return unset
	}
	return columnOption(s.Schema, s.Schema.Key)
}

func columnOption(schema *state.Schema, position int) string {
	return either(position == 0, unset, quote.Literal(ColumnName(schema, position)))
}

func countText(n int) string { return either(n > 0, strconv.Itoa(n), unset) }

// SizeLiteral formats a size as the value of an option, with a unit and in quotes. It formats "no limit" as -1.
func SizeLiteral(bytes int64) string {
	return either(bytes > 0, "'"+new(size.Bytes(bytes)).String()+either(bytes%1024 == 0, "'", "B'"), "-1")
}

func durationText(d time.Duration, none string) string {
	return either(d > 0, DurationLiteral(d), none)
}

// DurationLiteral formats a duration as the value of an option, in quotes. It uses the largest unit that divides the
// duration.
func DurationLiteral(d time.Duration) string {
	d = d.Round(time.Microsecond) // durations are read as floating-point numbers
	names := []string{"d", "h", "min", "s", "ms"}
	for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second, time.Millisecond} {
		if d%unit == 0 {
			return fmt.Sprintf("'%d%s'", d/unit, names[i])
		}
	}
	return fmt.Sprintf("'%dus'", d.Microseconds())
}

func namesText(names []string) string {
	set := datum.TextArray(slices.Compact(slices.Sorted(slices.Values(names))))
	return quote.Literal(datum.NewCodec(datum.DefaultStyle(), nil).Text(datum.TextArrayOID, set))
}
