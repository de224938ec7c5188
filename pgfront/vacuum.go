package pgfront

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/control/purge"
	"github.com/walle-log/walle/internal/size"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/sql"
)

// A purge reports a node's next step after stepNotice, and the same step again after repeatNotice.
const stepNotice, repeatNotice = time.Second, 30 * time.Second

// vacuumFull runs VACUUM FULL, which purges all nodes.
func vacuumFull(ctx context.Context, s *session, _ *sql.VacuumFull) error {
	type notice struct {
		step  string
		after time.Duration
	}
	began, last := time.Now(), make(map[string]notice)
	held, err := s.server.cluster.Purger.PurgeAll(ctx, func(n purge.NodeStatus) {
		now, before := notice{n.Step, time.Since(began)}, last[n.Node.Name]
		if quiet := now.after - before.after; quiet < stepNotice || (now.step == before.step && quiet < repeatNotice) {
			return
		}
		last[n.Node.Name] = now
		if n.BytesLeft > 0 {
			n.Step += ", " + size.Text(n.BytesLeft) + " left"
		}
		s.out.notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion, "node %s: %s", n.Node.Name, n.Step))
		s.out.flush()
	})
	if err != nil || len(held) == 0 {
		return err
	}
	return errHeldBack(held)
}

func errHeldBack(held []purge.NodeStatus) error {
	var names, details []string
	var holds []purge.Hold
	for _, n := range held {
		names, holds = append(names, n.Node.Name), append(holds, n.Holds...)
		details = append(details, fmt.Sprintf("Node %s: %s.", n.Node.Name, purge.Reasons(n.Holds)))
	}
	return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "deleted data may remain on %s", strings.Join(names, ", ")).
		WithDetail("%s", strings.Join(details, "\n")).WithHint("%s", purge.NextSteps(holds))
}
