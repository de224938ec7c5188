package query

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// What a scan is asked for: a bound that is not pushed down reads the whole stream, one
// that is pushed wrongly loses rows.
func TestPushDown(t *testing.T) {
	const all = "[-,-]"
	for _, tc := range []struct{ sql, scans string }{
		{"select * from s", all},
		{"select * from s where entry_id = 5", "[5,5]"},
		{"select * from s where entry_id > 3 and entry_id <= 7", "[4,7]"},
		{"select * from s where 3 < entry_id", "[4,-]"},
		{"select * from s where entry_id between 2 and 4 and data is not null", "[2,4]"},
		{"select * from s where entry_id in (9, 1, 2)", "[1,2] [9,9]"},
		{"select * from s where entry_id in (9, 1, 2) order by entry_id desc", "[9,9]desc [1,2]desc"},
		{"select * from s where entry_id = any('{3,5}') and entry_id > 3", "[5,5]"},
		{"select * from s where entry_id in (9, 1, 7, 3) and entry_id in (7, 8, 9, 2)", "[7,7] [9,9]"},
		{"select * from s where entry_id > 5 and entry_id < 5", ""},
		{"select * from s where entry_id = null", ""},
		{"select * from s where entry_id > 9223372036854775807", ""},
		{"select * from s where entry_id = 5 or entry_id = 6", "[5,6]"},
		{"select * from s where entry_id = 5 or term = 6", all},
		{"select * from s where entry_id < 5.5", "[-,5]"},
		{"select * from s where entry_id >= 3.0 and entry_id < 7.0", "[3,6]"},
		{"select * from s where entry_id >= 2.1 and entry_id < 7.1", "[3,7]"},
		{"select * from s where entry_id > 2.9::float8 and 7.9::float4 >= entry_id", "[3,7]"},
		{"select * from s where entry_id >= 3.00000000000000000001", "[4,-]"},
		{"select * from s where entry_id in (2.0, 3.5, 5)", "[2,2] [5,5]"},
		{"select * from s where entry_id = 2.5", ""},
		{"select * from s where entry_id > -1e30 and entry_id < 'NaN'::numeric", all},
		{"select * from s where entry_id > '-inf'::float8 and entry_id < 'NaN'::float8", all},
		{"select * from s where entry_id >= 1e30::float8", ""},
		{"select * from s where entry_id::float4 > 2.5::float4", all},
		{"select * from s where sqrt(entry_id) > 2.5", all},
		{"select * from s order by entry_id desc", all + "desc"},
		{"select * from s order by entry_id limit 3", all + "limit 3"},
		{"select * from s order by appended_at desc limit 3", all + "desclimit 3"},
		{"select * from s order by appended_at, entry_id, data limit 3", all + "limit 3"},
		{"select * from s order by appended_at, data limit 3", all},
		{"select * from s order by appended_at desc, entry_id limit 3", all},
		{"select * from s where entry_id > 2 order by entry_id desc limit 3 offset 1", "[3,-]desclimit 4"},
		{"select * from s where term = 1 limit 3", all},
		{"select * from s where appended_at > '2024-03-01 10:00:03Z' limit 3", all + "limit 3"},
		{"select * from s where appended_at > '2024-03-01 10:00:03Z' and term = 1 limit 3", all},
		{"select * from s order by term limit 3", all},
		{"select count(*), max(entry_id) from s where entry_id > 3", ""},
		{"select min(appended_at), max(appended_at), count(*) from s where entry_id > 3", "[4,4] [10,10]"},
		{"select max(appended_at) from s where entry_id > 300", ""},
		{"select count(*) from s where term > 0", all},
		{"select * from (select entry_id x from s) q where x = 4", "[4,4]"},
		{"select * from (select entry_id x, term + 1 y from s limit 9) q where x = 4", all + "limit 9"},
		{"select * from (select entry_id x, term + 1 y from s) q where x > 4 and y > 1", "[5,-]"},
		{"select * from s where entry_id > (select max(entry_id) - 2 from s)", "[9,-]"},
		{"select * from s where entry_id = (select null::int8)::int8", ""},
		{"select 1 from s a where entry_id = (select a.entry_id + 0)", all},
		{"select 1 from s a, s b where a.entry_id = 2 and b.entry_id = 3", "[3,3] [2,2]"},
		{"select 1 from s a, s b where a.entry_id = b.entry_id and a.entry_id between 2 and 4", "[2,4] [2,4]"},
		{"select 1 from s a, s b, s c where a.entry_id = b.entry_id and b.entry_id = c.entry_id and a.entry_id = 2", "[2,2] [2,2] [2,2]"},
		{"select 1 from s a join s b using (entry_id) join s c using (entry_id) where c.entry_id in (2, 3)", "[2,3] [2,3] [2,3]"},
		{"select 1 from s a, s b where a.entry_id = b.entry_id + 1 and a.entry_id = 2", "[2,2] " + all},
		{"select 1 from s a left join s b on a.entry_id = b.entry_id where a.entry_id = 2", "[2,2] [2,2]"},
		{"select 1 from s a left join s b on a.entry_id = b.entry_id where b.entry_id = 2", "[2,2] [2,2]"},
		{"select 1 from s a left join s b on a.entry_id = b.entry_id and a.entry_id = 2", all + " [2,2]"},
		{"select 1 from s a left join s b on a.entry_id = b.entry_id and b.entry_id = 2", all + " [2,2]"},
		{"select 1 from s a right join s b on a.entry_id = b.entry_id and b.entry_id < 3", all + " [-,2]"},
		{"select 1 from s a full join s b on a.entry_id = b.entry_id and b.entry_id < 3", all + " " + all},
		{"select 1 from s a full join s b on a.entry_id = b.entry_id where b.entry_id < 3", "[-,2] [-,2]"},
		{"select 1 from s a left join s b on a.term = b.term and b.entry_id = 2 and a.entry_id > 3", "[2,2] " + all},
		{"select 1 from s a right join s b on a.term = b.term and a.entry_id = 2 and b.entry_id > 3", all + " [2,2]"},
		{"select 1 from s a full join s b on a.term = b.term and a.entry_id = 2", all + " " + all},
		{"select * from s where now() < '2000-01-01'", ""},
	} {
		env := memEnv()
		stream := env.Resolver.(memResolver).streams[0]
		if a := ask(env, tc.sql); a.err != nil {
			t.Errorf("%s: %v", tc.sql, a.err)
			continue
		}
		got := mapped(stream.scans, specText)
		if text := strings.Join(got, " "); text != tc.scans {
			t.Errorf("%s\n  scans %s\n  want  %s", tc.sql, text, tc.scans)
		}
	}
}

// A bound that comes from another relation asks for no entries that have been trimmed.
func TestImpliedBoundsOfTrimmed(t *testing.T) {
	for sql, want := range map[string]string{
		"a.entry_id between 2 and 9":         "7",
		"a.entry_id between 1 and 2":         "0",
		"a.entry_id in (1, 2, 5)":            "1",
		"a.entry_id > 3 and b.entry_id > 4":  "6",
		"a.entry_id > 1 and b.entry_id <= 4": "2",
		"a.entry_id > 1 and b.entry_id = 2":  "error 22023",
	} {
		env := memEnv()
		env.Resolver.(memResolver).streams[1].n = 10
		env.Resolver.(memResolver).streams[1].trimmed = 2
		a := ask(env, "select count(*) from s a join t b using (entry_id) where "+sql)
		if a.err != nil && want != "error "+codeOf(a.err) || a.err == nil && a.rows[0][0] != want {
			t.Errorf("%s: %v, want %s", sql, a, want)
		}
	}
}

func specText(s relation.ScanSpec) string {
	bound := func(n int64) string {
		if n == math.MinInt64 || n == math.MaxInt64 {
			return "-"
		}
		return fmt.Sprint(n)
	}
	text := "[" + bound(s.Entries.From) + "," + bound(s.Entries.To) + "]"
	if s.Descending {
		text += "desc"
	}
	if s.Limit > 0 {
		text += fmt.Sprintf("limit %d", s.Limit)
	}
	return text
}

// The conditions on appended_at reach the scan as a hint, with both ends right.
func TestTimeHint(t *testing.T) {
	env := memEnv()
	stream := env.Resolver.(memResolver).streams[0]
	a := ask(env, "select entry_id from s where appended_at >= '2024-03-01 10:00:03Z' and appended_at < '2024-03-01 10:00:05Z'")
	if a.err != nil || len(a.rows) != 2 {
		t.Fatalf("%v", a)
	}
	first := stream.row(3)[2].Micros()
	if got := stream.scans[0].AppendedAt; got.From != first || got.To != first+2*datum.MicrosPerSecond-1 {
		t.Errorf("hint %v, want from %d", got, first)
	}
}

// Columns that nothing looks at are not read.
func TestUsedColumns(t *testing.T) {
	for sql, want := range map[string]string{
		"select entry_id from s":                        "[true false false false]",
		"select count(*) from s where term = 1":         "[false true false false]",
		"select * from s":                               "[true true true true]",
		"select 1 from s where length(data) > 1":        "[false false false true]",
		"select (select s.term + t.entry_id) from s, t": "[false true false false]",
	} {
		env := memEnv()
		if a := ask(env, sql); a.err != nil {
			t.Errorf("%s: %v", sql, a.err)
			continue
		}
		if got := fmt.Sprint(env.Resolver.(memResolver).streams[0].scans[0].Columns); got != want {
			t.Errorf("%s: columns %s, want %s", sql, got, want)
		}
	}
}

// A limit stops the scan: of a long stream only what is asked for is read.
func TestLimitStopsScan(t *testing.T) {
	env := Env{Resolver: memResolver{streams: []*memStream{newMemStream("big", 1, 1<<40)}}, Session: newMemSession()}
	stream := env.Resolver.(memResolver).streams[0]
	if a := ask(env, "select entry_id from big where term % 2 = 1 limit 5"); a.err != nil || len(a.rows) != 5 {
		t.Fatalf("%v", a)
	}
	if stream.scanned > 20 {
		t.Errorf("%d entries were read", stream.scanned)
	}
}

// A sort, hash or aggregate beyond work_mem fails by itself rather than taking the memory.
func TestWorkMem(t *testing.T) {
	for _, sql := range []string{
		"select * from big order by data",
		"select entry_id, count(*) from big group by 1",
		"select distinct entry_id from big",
		"select 1 from big a join big b on a.term = b.term",
		"select entry_id, row_number() over () from big",
		"with x as (select entry_id from big) select count(*) from x a, x b",
		"select entry_id from big except select entry_id from big",
	} {
		env := Env{Resolver: memResolver{streams: []*memStream{newMemStream("big", 1, 1<<40)}}, Session: newMemSession(), WorkMem: 1 << 20}
		if a := ask(env, sql); codeOf(a.err) != "53200" {
			t.Errorf("%s: %v", sql, a.err)
		}
	}
}

// A statement without end stops soon after its context.
func TestCancel(t *testing.T) {
	for _, sql := range []string{
		"select count(*) from big where term < 0",
		"select count(*) from generate_series(1, 1000000000000)",
		"with recursive r(n) as (select 1 union all select 1 from r) select count(*) from r",
		"select * from tail('big', 1099511627777)",
	} {
		env := Env{Resolver: memResolver{streams: []*memStream{newMemStream("big", 1, 1<<40)}}, Session: newMemSession()}
		p, err := PlanText(sql, env)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		if err := runFor(p, 20*time.Millisecond); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s ended with %v", sql, err)
		}
	}
}

// runFor executes a plan until its time is over.
func runFor(p *Prepared, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return runToEnd(ctx, p)
}

func runToEnd(ctx context.Context, p *Prepared, args ...Value) error {
	rows, err := p.Execute(ctx, args)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next(ctx) {
	}
	return rows.Err()
}

// The conditions at the beginning of a filter reach the scan as prefilters, but none from behind one
// that could fail: its error would be lost.
func TestPrefilters(t *testing.T) {
	for sql, want := range map[string]int{
		"term = 3 and entry_id % 10 <> 1":                                2,
		"octet_length(data) > 5 and length(data) < 9":                    2,
		"get_byte(data, 3) = 7":                                          1,
		"data = 'x' and entry_id % (2 + 3) = 1":                          2,
		"data <> 'x' and term = 3":                                       0,
		"data = null and term = 3":                                       0,
		"appended_at > '2024-03-01 10:00:03Z'":                           1,
		"term = 3 and 10 / (entry_id - 5) > 0 and term = 3":              1,
		"10 / (entry_id - 50) > 0 and term = 3":                          0,
		"entry_id % 0 = 1":                                               0,
		"entry_id % -2 = 1":                                              0,
		"get_byte(data, -1) = 7":                                         0,
		"term = 3 or term = 4":                                           0,
		"length(convert_from(data, 'UTF8')) > 5 and term = null::int":    0,
		"appended_at::date = '2024-03-01' and appended_at > '-infinity'": 0,
	} {
		env := memEnv()
		stream := env.Resolver.(memResolver).streams[0]
		ask(env, "select 1 from s where "+sql) // some fail when they read
		got := 0
		if len(stream.scans) > 0 {
			got = len(stream.scans[0].Prefilters)
		}
		if got != want {
			t.Errorf("%s: %d prefilters, want %d", sql, got, want)
		}
	}
}
