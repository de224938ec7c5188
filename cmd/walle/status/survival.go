package status

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/monitor/survival"
)

// addSurvival asks the host that gave the verdict which failures the cluster survives. An error does not change the
// verdict, since the host may just need longer for a large cluster.
func (r *report) addSurvival(ctx context.Context) {
	if r.Status == down {
		return
	}
	losses, err := readLosses(ctx, r.source)
	r.Survival, r.survivalLate = survival.Summarize(losses), err != nil && ctx.Err() != nil
}

func readLosses(ctx context.Context, cfg *pgx.ConnConfig) ([]survival.Loss, error) {
	conn, err := client.Connect(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	rows, _ := conn.Query(ctx, survival.Query, pgx.QueryExecModeExec) // rows has the error too
	return pgx.CollectRows(rows, pgx.RowToStructByPos[survival.Loss])
}

// survivalLines returns the last part of the report. If the summary needs more lines than the parameter left allows, or
// came too late, the result only refers to walle.survival.
func (r report) survivalLines(left int) []string {
	if r.Survival == nil && !r.survivalLate {
		return nil
	}
	lines := []string{"", "What the cluster survives:"}
	for _, s := range r.Survival {
		lines = append(lines, item(s.Text)...)
	}
	if r.survivalLate || len(lines) > left {
		lines = []string{"", "SELECT * FROM walle.survival shows what the cluster survives."}
	}
	if len(lines) > left {
		return nil
	}
	return lines
}
