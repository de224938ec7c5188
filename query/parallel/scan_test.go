package parallel

import (
	"context"
	"testing"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/relation"
)

// numbers is a source of the rows 1 to last, with one row on each page.
type numbers struct {
	at, last  int64
	panicAt   int64 // a part with this row panics
	appending bool
	inParts   int64
}

func (n *numbers) Next(context.Context) bool                  { n.at++; return n.at <= n.last }
func (n *numbers) Row() []datum.Value                         { return []datum.Value{datum.Int(n.at)} }
func (n *numbers) Err() error                                 { return nil }
func (n *numbers) Close() error                               { return nil }
func (n *numbers) Batch(context.Context, int) [][]datum.Value { return nil }
func (n *numbers) Unread() int64                              { return n.last - n.at }
func (n *numbers) NewPart() relation.Part                     { return &numbersPart{panicAt: n.panicAt} }

func (n *numbers) Division() (relation.Division, bool) {
	return relation.Division{Next: n.at + 1, Length: 7}, true
}

func (n *numbers) Pass(p relation.Part) {
	n.at += p.(*numbersPart).count
	n.inParts += p.(*numbersPart).count
}

type numbersPart struct{ panicAt, count int64 }

func (p *numbersPart) Read(span relation.Span, add func([][]datum.Value) bool) bool {
	for id := span.From; id <= span.To; id++ {
		if id == p.panicAt {
			panic("a bug in a worker")
		}
		add([][]datum.Value{{datum.Int(id)}})
	}
	p.count = span.To - span.From + 1
	return true
}

// TestScan fails if a scan loses or reorders rows, takes processors or memory that it must not, or does not give them back.
func TestScan(t *testing.T) {
	for name, c := range map[string]struct {
		source     numbers
		processors int
		memory     int64
		parallel   bool
	}{
		"an idle node":                 {numbers{last: 1000}, 2, 1 << 30, true},
		"a reader that stops early":    {numbers{last: 5000}, 8, 1 << 30, true},
		"a part that panics":           {numbers{last: 1000, panicAt: 100}, 8, 1 << 30, true},
		"appends with many processors": {numbers{last: 1000, appending: true}, 4, 1 << 30, true},
		"appends with few processors":  {numbers{last: 1000, appending: true}, 2, 1 << 30, false},
		"little memory":                {numbers{last: 1000}, 8, 32 << 20, false},
	} {
		turns := turn.NewScheduler(float64(c.processors), func() bool { return c.source.appending })
		ctx := turn.With(t.Context(), turns.NewTaker(1))
		account := memory.NewLimit(c.memory, 0).NewRole(nil).NewAccount()
		scan := NewScan(&c.source, Config{Account: account, Workers: 4, Columns: []bool{true}})
		for want := int64(1); want <= 1000; want++ {
			if !scan.Next(ctx) || scan.Row()[0].Int() != want {
				t.Fatalf("%s: row %d is missing", name, want)
			}
		}
		if scan.Next(ctx) != (c.source.last > 1000) || scan.Close() != nil {
			t.Errorf("%s: the scan does not end where its source does", name)
		}
		if n := c.source.inParts; (c.parallel && n < 900) || (!c.parallel && n > 0) {
			t.Errorf("%s: %d rows were read in parts", name, n)
		}
		turn.Of(ctx).Rest()
		if account.Used() != 0 || len(turns.Demands()) != 0 {
			t.Errorf("%s: %d bytes and the turns %v are left", name, account.Used(), turns.Demands())
		}
	}
}
