package builtins

import (
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgdata"
)

// keywords is pg_get_keywords().
func keywords(*Call, []Value) (SetRows, error) {
	classes := map[byte]string{
		'U': "unreserved", 'C': "unreserved (cannot be function or type name)",
		'T': "reserved (can be function or type name)", 'R': "reserved",
	}
	labels := map[bool]string{true: "can be bare label", false: "requires AS"}
	var rows [][]Value
	for _, k := range pgdata.Keywords() {
		rows = append(rows, []Value{datum.String(k.Word), datum.String(string([]byte{k.Class})), datum.Bool(k.Bare), datum.String(classes[k.Class]), datum.String(labels[k.Bare])})
	}
	return tableRows(rows), nil
}

// tokenTypes implements ts_token_type(). There is only one parser for text search.
func tokenTypes(*Call, []Value) (SetRows, error) {
	var rows [][]Value
	for _, t := range pgdata.Tokens() {
		rows = append(rows, []Value{datum.Int(int64(t.ID)), datum.String(t.Name), datum.String(t.Description)})
	}
	return tableRows(rows), nil
}

// zoneNames is pg_timezone_names().
func zoneNames(c *Call, _ []Value) (SetRows, error) {
	return tableRows(pgcatalog.ZoneRows(c.Now)), nil
}
