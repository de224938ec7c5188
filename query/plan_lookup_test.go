package query

import (
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestLookup_Slow fails where a subquery reads its stream for each of many rows around it, or answers
// otherwise when it has been hashed, or when that needs more than work_mem.
func TestLookup_Slow(t *testing.T) {
	longtest.Slow(t)
	const n = 1000
	for _, c := range []struct {
		sql, want string
		point     bool // it reads one entry for each row
	}{
		{sql: "select count(*) from a where exists (select from b where b.data = a.data)", want: "1000"},
		{sql: "select count(*) from a where not exists (select from b where b.term = a.term and b.entry_id > a.entry_id)", want: "250"},
		{sql: "select sum((select entry_id from b where term = a.term order by entry_id limit 1)) from a", want: "499000"},
		{sql: "select sum((select entry_id from b where term = a.term order by entry_id desc limit 1)) from a", want: "502000"},
		{sql: "select sum((select entry_id from b where term = a.term and entry_id < a.entry_id order by entry_id desc limit 1)) from a", want: "375000"},
		{sql: "select count(*) from a where exists (select from b where b.entry_id = a.entry_id + 1)", want: "999", point: true},
	} {
		for _, workMem := range []int64{0, 64 << 10} {
			a, b := newMemStream("a", 1, n), newMemStream("b", 2, n)
			env := Env{Resolver: memResolver{streams: []*memStream{a, b}}, Session: newMemSession(), WorkMem: workMem}
			got := ask(env, c.sql)
			if got.err != nil || got.rows[0][0] != c.want {
				t.Errorf("%s\n%v, want %s", c.sql, got, c.want)
			}
			if few := manyLooked / lookCost; !c.point && workMem == 0 && len(b.scans) > few+1 || c.point && b.scanned > n {
				t.Errorf("%s\nread b %d times, %d entries", c.sql, len(b.scans), b.scanned)
			}
		}
	}
}
