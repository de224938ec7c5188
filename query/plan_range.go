package query

import (
	"cmp"
	"context"
	"errors"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// rangeNode computes count(*), and min and max of entry_id and appended_at, without reading all rows. It replaces an
// aggregation over a scan that has no filter other than its bounds. The scan's relation must implement
// relation.RangeStats.
type rangeNode struct {
	scan  *scanNode
	width int
	kinds []string // of each aggregate: rows, count, min, max, since, until
}

func (n *rangeNode) children() []planNode { return []planNode{n.scan} }

func (n *rangeNode) estimate(*explainer) Estimate {
	return Estimate{Total: rowCost, Rows: 1, Width: 8 * len(n.kinds)}
}

func (n *rangeNode) explain(x *explainer) *ExplainNode {
	out := n.scan.explain(x)
	out.Type = "Range Count"
	return out
}

// rangeOf returns a rangeNode that replaces an aggregation, or nil if the aggregation needs a scan.
func rangeOf(n *aggNode) planNode {
	scan, ok := n.input.(*scanNode)
	if !ok || n.grouped || len(n.calls) == 0 || len(scan.filter) > 0 || scan.follow || scan.from != nil {
		return nil
	}
	_, ok = implements[relation.RangeStats](scan.rel)
	if !ok || scan.rel.Desc().EntryID < 0 {
		return nil
	}
	out := &rangeNode{scan: scan, width: n.width}
	entryID := (&column{index: scan.rel.Desc().EntryID}).String()
	appendedAt := (&column{index: scan.rel.Desc().AppendedAt}).String()
	kinds := map[string]string{
		"count(*)": "rows", "count(" + entryID + ")": "count",
		"min(" + entryID + ")": "min", "max(" + entryID + ")": "max",
		"min(" + appendedAt + ")": "since", "max(" + appendedAt + ")": "until",
	}
	for _, c := range n.calls {
		if kinds[c.text] == "" {
			return nil
		}
		out.kinds = append(out.kinds, kinds[c.text])
	}
	return out
}

func (n *rangeNode) open(r *run, outer *frame) (Rows, error) {
	spans, appended, err := n.scan.ranges(&frame{outer: outer, run: r})
	if err != nil {
		return nil, err
	}
	if !appended.Full() {
		spans = nil // only an empty time range gets here; other conditions on the time are filters
	}
	rel := r.view(n.scan.rel)
	r.Catalog.CountSeek(rel.Desc(), false)
	stats, _ := implements[relation.RangeStats](rel)
	total, unnumbered := relation.RangeCount{}, int64(0)
	add := func(c relation.RangeCount) {
		if c.Min == 0 {
			unnumbered += c.Count
		} else {
			total = relation.RangeCount{Count: total.Count + c.Count, Lost: total.Lost + c.Lost, Min: cmp.Or(total.Min, c.Min), Max: c.Max}
		}
	}
	for _, s := range spans {
		c, err := stats.CountRange(r.Ctx, s)
		if err != nil {
			return nil, err
		}
		add(c)
		if view, ok := implements[relation.Pending](rel); ok {
			if c, err = view.CountPending(r.Ctx, relation.ScanSpec{Entries: s, Columns: n.scan.used}); err != nil {
				return nil, err
			}
			add(c)
		}
	}
	row := make([]Value, n.width+len(n.kinds))
	for i, kind := range n.kinds {
		if kind == "rows" {
			row[n.width+i] = datum.Int(total.Count - total.Lost + unnumbered)
		} else if row[n.width+i], err = n.result(r.Ctx, rel, kind, total); err != nil {
			return nil, err
		}
	}
	return relation.RowsOf(row), nil
}

func (n *rangeNode) result(ctx context.Context, rel relation.Relation, kind string,
	c relation.RangeCount) (Value, error) {
	switch {
	case kind == "count":
		return datum.Int(c.Count - c.Lost), nil
	case c.Count == 0:
		return Value{}, nil
	case kind == "min":
		return datum.Int(c.Min), nil
	case kind == "max":
		return datum.Int(c.Max), nil
	case kind == "since":
		return n.appendedAt(ctx, rel, c.Min)
	}
	return n.appendedAt(ctx, rel, c.Max)
}

// appendedAt reads the time of one entry.
func (n *rangeNode) appendedAt(ctx context.Context, rel relation.Relation, entry int64) (Value, error) {
	rows, err := rel.Scan(ctx, relation.ScanSpec{Entries: relation.Span{From: entry, To: entry},
		AppendedAt: relation.FullSpan(), Columns: n.scan.used})
	if err != nil {
		return Value{}, err
	}
	var at Value
	if rows.Next(ctx) {
		at = rows.Row()[n.scan.rel.Desc().AppendedAt]
	}
	return at, errors.Join(rows.Err(), rows.Close())
}
