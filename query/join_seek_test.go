package query

import (
	"fmt"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestJoinSeeks_Slow fails where a join with few rows reads a whole stream, or loses rows because it does not.
func TestJoinSeeks_Slow(t *testing.T) {
	longtest.Slow(t)
	const n = 10_000
	for _, c := range []struct {
		from string
		want int   // rows
		most int64 // entries read
	}{
		{"s join (values (5), (7000), (7000), (-1), (99999), (null)) v(id) on s.entry_id = v.id", 3, 2},
		{"(values (5), (7000), (7000)) v(id) join s on s.entry_id = v.id", 3, 2},
		{"(values (5::int2), (70)) v(id) join (select entry_id + 0 as x, entry_id as y from s where term > 0) q on q.y = v.id", 2, 2},
		{"(values (5), (99999)) v(id) left join s on s.entry_id = v.id", 2, 1},
		{"s right join (values (5), (99999)) v(id) on s.entry_id = v.id", 2, 1},
		{"s left join (values (5)) v(id) on s.entry_id = v.id", n, n},
		{"(values (5)) v(id) full join s on s.entry_id = v.id", n, n},
		{"s join (select 1 as id where false) v on s.entry_id = v.id", 0, 0},
		{"(values (5), (70)) v(id) join s a on a.entry_id = id join s b using (entry_id) join s c using (entry_id)", 2, 6},
		{"s a left join s b on b.entry_id = a.entry_id join (values (5), (70)) v(id) on a.entry_id = id", 2, 4},
		{"s a left join s b on b.entry_id = a.entry_id + 1 join (values (5), (70)) v(id) on b.entry_id = id", 2, n + 2},
		{"s a join s b using (entry_id) where a.term = 3", 4, n + 4},
		{"s a join s b on a.entry_id = b.entry_id", n, 2 * n},
		{"s a join (s b join s c using (entry_id)) on a.entry_id = b.entry_id", n, 3 * n},
		{"s a left join (select * from s where entry_id % 2 = 0) b using (entry_id) join s c using (entry_id) where b.term is null", n / 2, 3 * n},
		{"s a left join s b on a.entry_id = b.entry_id and b.term = a.term and a.term = 7 join s c on b.entry_id = c.entry_id", 4, 3 * n},
		{"s a right join s b on a.entry_id = b.entry_id and a.entry_id > 5 join s c on b.entry_id = c.entry_id", n, 3 * n},
		{"(select * from s order by entry_id desc limit 5000) a join s b using (entry_id)", 5000, 2 * n},
		{"(select entry_id, generate_series(1, 2) g from s) a join s b using (entry_id) join s c using (entry_id)", 2 * n, 3 * n},
	} {
		stream := newMemStream("s", 1, n)
		got := ask(Env{Resolver: memResolver{streams: []*memStream{stream}}, Session: newMemSession()}, "select 1 from "+c.from)
		if got.err != nil || len(got.rows) != c.want || stream.scanned > c.most {
			t.Errorf("%s\n%d rows of %d entries, want %d of %d, %v", c.from, len(got.rows), stream.scanned, c.want, c.most, got.err)
		}
	}
}

// TestJoinSeeksTrimmed fails where an entry that a join looks up and that is trimmed is an error, or
// where one is no error that the statement itself asks for.
func TestJoinSeeksTrimmed(t *testing.T) {
	for where, want := range map[string]string{"": "1", " where s.entry_id > 1": "error 22023", " where s.entry_id > 10": "1"} {
		stream := newMemStream("s", 1, 1000)
		stream.trimmed = 10
		got := ask(Env{Resolver: memResolver{streams: []*memStream{stream}}, Session: newMemSession()},
			"select 1 from s join (values (5), (500)) v(id) on s.entry_id = v.id"+where)
		text := fmt.Sprint(len(got.rows))
		if got.err != nil {
			text = "error " + codeOf(got.err)
		}
		if text != want {
			t.Errorf("%s: %s, want %s", where, text, want)
		}
	}
}
