package query

import (
	"slices"
	"testing"

	"github.com/walle-log/walle/query/datum"
)

// The executions of a plan share memory. Each must have its own parameters and rows, even if the previous one is still open,
// has stopped early, or is used after Close.
func TestExecutionsStayApart(t *testing.T) {
	p, err := PlanText("select entry_id * $1::int8 from s where entry_id % 3 = 0", memEnv())
	if err != nil {
		t.Fatal(err)
	}
	execute := func(factor int64) Rows {
		rows, err := p.Execute(t.Context(), []Value{datum.Int(factor)})
		if err != nil {
			t.Fatal(err)
		}
		return rows
	}
	want := func(rows Rows, values ...int64) {
		t.Helper()
		var got []int64
		for rows.Next(t.Context()) {
			got = append(got, rows.Row()[0].Int())
		}
		if err := rows.Close(); err != nil || rows.Err() != nil || !slices.Equal(got, values) {
			t.Errorf("got %v (%v, %v), want %v", got, err, rows.Err(), values)
		}
	}
	closed := execute(1)
	closed.Next(t.Context())
	closed.Close()
	first, second := execute(2), execute(10)
	want(closed)
	want(second, 30, 60, 90)
	want(execute(100), 300, 600, 900)
	want(first, 6, 12, 18)

	failed := execute(1 << 62)
	failed.Next(t.Context())
	failed.Close()
	want(execute(1), 3, 6, 9)
	if failed.Err() == nil {
		t.Error("an execution has lost its overflow")
	}
}
