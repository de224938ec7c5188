package pgfront

import (
	"cmp"
	"context"
	"math"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/pgfront/statement/copying"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/relation"
)

// sendRows sends the rows of a portal. The parameter most limits their number, and 0 means no limit. It returns how
// many rows it has sent, and whether it has reached the end.
func (s *conversation) sendRows(ctx context.Context, p *portal, most int64) (n int64, ended bool, err error) {
	fields := p.prepared.plan.Columns()
	ids := s.Claims().ReturnedIDs(fields)
	most = cmp.Or(most, math.MaxInt64)
	var steps turn.Counter
	for n < most {
		rows := relation.BatchOf(ctx, p.result.Rows, int(min(most-n, math.MaxInt)))
		if len(rows) == 0 {
			if !p.result.Rows.Next(ctx) {
				return n, true, p.result.Rows.Err()
			}
			rows = [][]query.Value{p.result.Rows.Row()}
		}
		for i, row := range rows {
			steps.Tick(ctx)
			if err := s.Reserved().HoldRow(ctx, row); err != nil {
				return n, false, err
			}
			if err := s.Out().SendRow(ctx, fields, p.formats, row); err != nil {
				return n, false, err
			}
			for _, id := range ids {
				id.Sent(row)
			}
			n++
			if i+1 < len(rows) && s.Out().Len() < s.Out().Gathers() {
				continue
			}
			if err := s.SpillRows(); err != nil {
				return n, false, err
			}
			s.Reserved().Release()
		}
	}
	return n, false, nil
}

// executeFirst is executeIn for a query that has not started.
func (s *conversation) executeFirst(ctx context.Context, p *portal, q *query.Prepared, most int64) error {
	_, err := statement.RepeatOvertaken(s.Session(), q, func() (int64, error) {
		if p.result != nil {
			_ = p.result.Rows.Close() // the rows have already failed
			p.result = nil
		}
		before := s.Meter().Rows()
		err := s.executeIn(ctx, p, most)
		return s.Meter().Rows() - before, err
	})
	return err
}

func kindForMetrics(p *prepared) metrics.StatementKind {
	switch p.plan.(type) {
	case *statement.Select, *fetchPlan:
		return metrics.StatementSelect
	case *copying.Plan:
		return metrics.StatementCopy
	}
	switch p.stmt.(type) {
	case *sql.Insert:
		return metrics.StatementInsert
	case *sql.Commit:
		return metrics.StatementCommit
	case *sql.ClaimStream:
		return metrics.StatementClaim
	}
	if p.kind.has(writes) && p.kind.has(audited) {
		return metrics.StatementDDL
	}
	return metrics.StatementOther
}
