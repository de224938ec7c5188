package reading

import (
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
)

// A batch with a malformed entry must neither skip it nor lose the rows before it.
func TestBatchLeavesMalformedEntryToNext(t *testing.T) {
	schema := &state.Schema{Columns: []state.Column{{Type: uint32(datum.TextOID)}}}
	rows := &streamRows{own: make([]query.Value, DataColumn+1)}
	rows.entryDecoder = entryDecoder{width: len(rows.own), others: rowcodec.NewDecoder(schema, nil)}
	rows.stream = &Stream{desc: state.Desc{Schema: schema}}
	for i, data := range []string{"\x02a", "\x02b", "\x02c", "\x09short", "\x02e"} {
		rows.ahead = append(rows.ahead, replication.Entry{ID: replication.EntryID(i + 1), Data: []byte(data)})
	}
	ctx := t.Context()
	if batch := rows.Batch(ctx, 2); len(batch) != 2 || batch[1][DataColumn].Str() != "b" {
		t.Fatalf("the first batch is %v", batch)
	}
	if len(rows.Batch(ctx, 9)) > 0 || !rows.Next(ctx) || rows.own[DataColumn].Str() != "c" {
		t.Fatal("Next does not return entry 3")
	}
	if len(rows.Batch(ctx, 9)) > 0 || rows.Next(ctx) || !strings.Contains(rows.Err().Error(), "entry 4") {
		t.Errorf("the scan ends with %v", rows.Err())
	}
}
