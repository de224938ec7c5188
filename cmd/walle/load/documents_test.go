package load

import (
	"testing"

	"github.com/walle-log/walle/cmd/walle/load/table"
	"github.com/walle-log/walle/query/datum"
)

// Beside generated columns, a row must never be stored as the value of the only JSON column.
func TestRowsOrDocuments(t *testing.T) {
	id := table.Column{Name: "id", Type: datum.Int8OID, Typmod: -1, Generated: true}
	events := []table.Column{id, column("payload", datum.JSONBOID)}
	const entry = `{"entry_id":1,"term":1,"appended_at":"2026-03-01T13:30:00Z","id":77,"payload":[1]}`
	const ignore, unknown, rows, whole = "--ignore-unknown", "has no such column", "read as rows", "appended whole"
	wantReadings(t, []reading{
		{events, entry, "", "", unknown},
		{events, entry, ignore, "77|[1]\n", rows},
		{events, `{"secret":2,"payload":1,"id":7}`, "", "", unknown},
		{events, `{"type":2,"payload":1}`, "", "", "name columns: payload"},
		{events, `{"type":2}` + "\n" + `{"type":2,"payload":1}`, ignore, "", "would leave nothing"},
		{events, `{"payload":1,"secret":2}`, ignore, "1\n", rows},
		{events, `{"secret":2}` + "\n" + `{"payload":1}`, "", "", unknown},
		{events, `{"secret":2}` + "\n" + `{"payload":1}`, ignore, "∅\n1\n", rows},
		{events, `[{"payload":1},{"payload":2}]`, "", "1\n2\n", rows},
		{events, `{"id":7}`, "", "7|∅\n", rows},
		{events, `{"id":7,"total":2}`, ignore, "7|∅\n", rows},
		{events, "{}\n" + `{"total":2}` + "\n3\n", "", "{}\n{\"total\": 2}\n3\n", whole},
		{events, `{"id":7,"total":2}`, "--format lines", `{"id": 7, "total": 2}` + "\n", ""},
		{events, `{"total":2,"id":7}`, "", "", "name columns: id"},
		{events, `{"payload":1}` + "\n", "--format lines", `{"payload": 1}` + "\n", ""},
		{events, "payload,id\n1,7\n", "", "7|1\n", ""},
		{events[1:], `{"total":2}`, "", `{"total": 2}` + "\n", whole},
	})
}
