package query

import (
	"context"
	"syscall"
	"testing"
	"time"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

const benchPayload = `{"n": 123456, "customer": "c123", "state": "paid", "note": "` + "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx" + `"}`

// benchStream serves the same payload again and again, so that the executor is measured.
type benchStream struct{ *memStream }

func (b benchStream) Scan(_ context.Context, spec relation.ScanSpec) (Rows, error) {
	s := spec.Entries.Intersect(relation.Span{From: 1, To: b.n})
	row := b.row(1)
	row[3] = datum.String(benchPayload)
	return &benchRows{row: row, span: s}, nil
}

type benchRows struct {
	row  []Value
	span relation.Span
}

func (r *benchRows) Next(context.Context) bool {
	if r.span.Empty() {
		return false
	}
	r.row[0] = datum.Int(r.span.From)
	r.span.From++
	return true
}

func (r *benchRows) Row() []Value { return r.row }
func (r *benchRows) Err() error   { return nil }
func (r *benchRows) Close() error { return nil }

type benchResolver struct{ stream benchStream }

func (b benchResolver) Relation(schema, name string) (relation.Relation, bool) {
	return b.stream, schema == "public" && name == "s"
}
func (b benchResolver) Relations() []relation.Relation { return []relation.Relation{b.stream} }
func (b benchResolver) RelationByOID(oid OID) (relation.Relation, bool) {
	return b.stream, oid == b.stream.Desc().OID
}
func (b benchResolver) Find([]OID, []string) []relation.Relation { return b.Relations() }
func (b benchResolver) Databases() []string                      { return []string{"walle"} }

// processor is the time that this process has spent in user and system mode: it tells more than
// the time that has passed, where others use the machine.
func processor(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func BenchmarkScan(b *testing.B) {
	for _, bench := range []struct{ name, sql string }{
		{"all", "select * from s"},
		{"filter", "select count(*) from s where entry_id % 2 = 0"},
		{"byte", "select count(*) from s where get_byte(data, 8) = 51"},
		{"length", "select count(*) from s where octet_length(data) > 99"},
		{"sum", "select sum(entry_id), max(appended_at) from s"},
		{"like", "select count(*) from s where convert_from(data, 'UTF8') like '%paid%'"},
		{"group", "select term, count(*) from s group by term"},
		{"json", "select convert_from(data, 'UTF8')::json ->> 'state', count(*) from s group by 1"},
		{"jsonb", "select convert_from(data, 'UTF8')::jsonb ->> 'state', count(*) from s group by 1"},
		{"top", "select * from s order by data desc limit 10"},
	} {
		b.Run(bench.name, func(b *testing.B) {
			env := Env{Resolver: benchResolver{benchStream{newMemStream("s", 1, int64(b.N))}}, Session: newMemSession()}
			p, err := PlanText(bench.sql, env)
			if err != nil {
				b.Fatal(err)
			}
			b.ReportAllocs()
			spent := processor(b)
			ctx := context.Background()
			rows, err := p.Execute(ctx, nil)
			if err != nil {
				b.Fatal(err)
			}
			codec, buf := NewCodec(env), []byte(nil)
			for rows.Next(ctx) {
				buf = buf[:0]
				for i, v := range rows.Row() {
					buf = codec.AppendText(buf, p.Columns()[i].Type, v)
				}
			}
			if err := rows.Err(); err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(float64(processor(b)-spent)/float64(b.N), "core-ns/op")
		})
	}
}

func BenchmarkTrivial(b *testing.B) {
	env := memEnv()
	tree, err := pg_query.Parse("select * from s where entry_id = $1")
	if err != nil {
		b.Fatal(err)
	}
	ctx := context.Background()
	b.ReportAllocs()
	spent := processor(b)
	for range b.N {
		p, err := Plan(tree.Stmts[0].Stmt.GetSelectStmt(), env)
		if err != nil {
			b.Fatal(err)
		}
		if err := runToEnd(ctx, p, datum.Int(3)); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(processor(b)-spent)/float64(b.N), "core-ns/op")
}

// BenchmarkSubquery looks for each of 10,000 rows among 10,000 others: what takes seconds here runs
// its subquery for each row.
func BenchmarkSubquery(b *testing.B) {
	resolver := memResolver{streams: []*memStream{newMemStream("a", 1, 10_000), newMemStream("b", 2, 10_000)}}
	for _, bench := range []struct{ name, where string }{
		{"exists", "exists (select from b where b.data = a.data)"},
		{"not exists", "not exists (select from b where b.data = a.data and b.entry_id > a.entry_id)"},
		{"exists entry", "exists (select from b where b.entry_id = a.entry_id)"},
		{"in", "data in (select data from b)"},
		{"not in", "data not in (select data from b)"},
		{"in of another type", "entry_id in (select entry_id::numeric from b)"},
		{"rows in", "(entry_id, data) in (select entry_id, data from b)"},
		{"not in correlated", "entry_id not in (select entry_id from b where b.data = a.data)"},
		{"count", "(select count(*) from b where b.data = a.data) > 1"},
		{"join", "exists (select from b join b c using (entry_id) where c.data = a.data)"},
	} {
		b.Run(bench.name, func(b *testing.B) {
			env := Env{Resolver: resolver, Session: newMemSession()}
			for range b.N {
				if a := ask(env, "select count(*) from a where "+bench.where); a.err != nil {
					b.Fatal(a.err)
				}
			}
		})
	}
}
