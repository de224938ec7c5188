package query

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/walle-log/walle/query/relation"
)

// TestManySpans fails where many entries that lie close together take a scan each, where those that
// are far apart have all between them read, or where either changes the answer.
func TestManySpans(t *testing.T) {
	const n = 3000
	for _, c := range []struct {
		step    int64 // from one entry of the list to the next
		scans   int   // at most
		scanned int64 // at most
	}{
		{step: 2, scans: singleRows + 1, scanned: 2 * n},
		{step: 20, scans: singleRows + 1, scanned: 20 * n},
		{step: 5000, scans: n, scanned: n},
	} {
		for _, order := range []string{"", " desc"} {
			stream := newMemStream("s", 1, n*c.step)
			sql := fmt.Sprintf("select entry_id from s where entry_id in (%s) and term > 0 order by entry_id%s", every(c.step, n), order)
			got := ask(Env{Resolver: memResolver{streams: []*memStream{stream}}, Session: newMemSession()}, sql)
			if got.err != nil || len(got.rows) != n {
				t.Fatalf("step %d%s: %d rows, %v", c.step, order, len(got.rows), got.err)
			}
			for i, row := range got.rows {
				at := int64(i + 1)
				if order != "" {
					at = int64(n - i)
				}
				if row[0] != fmt.Sprint(at*c.step) {
					t.Fatalf("step %d%s: row %d is %s", c.step, order, i, row[0])
				}
			}
			if len(stream.scans) > c.scans || stream.scanned > c.scanned {
				t.Errorf("step %d%s: %d entries in %d scans", c.step, order, stream.scanned, len(stream.scans))
			}
		}
	}
}

// every lists n numbers that are step apart.
func every(step int64, n int) string {
	list := make([]string, n)
	for i := range list {
		list[i] = fmt.Sprint(int64(i+1) * step)
	}
	return strings.Join(list, ",")
}

// brokenStream has an entry that cannot be read.
type brokenStream struct {
	*memStream
	broken int64
}

func (b *brokenStream) Scan(ctx context.Context, spec relation.ScanSpec) (Rows, error) {
	rows, err := b.memStream.Scan(ctx, spec)
	return &brokenRows{Rows: rows, broken: b.broken}, err
}

type brokenRows struct {
	Rows
	broken int64
	err    error
}

func (r *brokenRows) Next(ctx context.Context) bool {
	if !r.Rows.Next(ctx) {
		return false
	}
	if r.Row()[0].Int() == r.broken {
		r.err = fmt.Errorf("entry %d is broken", r.broken)
	}
	return r.err == nil
}

func (r *brokenRows) Err() error {
	if r.err != nil {
		return r.err
	}
	return r.Rows.Err()
}

type brokenResolver struct {
	memResolver
	stream *brokenStream
}

func (r brokenResolver) Relation(string, string) (relation.Relation, bool) { return r.stream, true }

// TestBrokenBetween fails where an entry that was not asked for ends a statement, or where one that was
// does not.
func TestBrokenBetween(t *testing.T) {
	for broken, want := range map[int64]string{101: "100", 100: "entry 100 is broken"} {
		for _, order := range []string{"", " desc"} {
			env := Env{Session: newMemSession(), Resolver: brokenResolver{stream: &brokenStream{newMemStream("s", 1, 1000), broken}}}
			got := ask(env, "select entry_id from s where entry_id in ("+every(2, 100)+") order by entry_id"+order)
			text := fmt.Sprint(len(got.rows))
			if got.err != nil {
				text = got.err.Error()
			}
			if text != want {
				t.Errorf("entry %d broken%s: %s, want %s", broken, order, text, want)
			}
		}
	}
}
