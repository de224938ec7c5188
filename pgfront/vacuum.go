package pgfront

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/purge"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/internal/size"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// vacuumFull runs VACUUM FULL, which purges all nodes: it erases deleted data from their disks.
func vacuumFull(ctx context.Context, s *session.Session, _ *sql.VacuumFull) error {
	progress := purgeProgress{began: time.Now(), last: make(map[string]toldStep)}
	held, err := s.Cluster().Purger.PurgeAll(ctx, func(n purge.NodeStatus) {
		if news := progress.news(n); news != "" {
			s.Out().Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion, "node %s: %s", n.Node.Name, news))
			s.Out().Flush()
		}
	})
	if err != nil {
		return err
	}
	warnOfDroppedColumns(s)
	if len(held) > 0 {
		return errHeldBack(held)
	}
	return nil
}

// purgeProgress decides which progress messages a client gets during a purge.
type purgeProgress struct {
	began time.Time
	last  map[string]toldStep // by node
}

type toldStep struct {
	step  string
	after time.Duration
}

// A node's progress is reported at most once per stepNotice if the node has begun a new step, and at most once per
// bytesNotice within a step.
const stepNotice, bytesNotice = time.Second, 30 * time.Second

// news returns a progress message for a node, or "" if there is nothing new to report.
func (p *purgeProgress) news(n purge.NodeStatus) string {
	if n.Step == "" {
		return "held back: " + purge.Reasons(n.Holds)
	}
	now, before := toldStep{n.Step, time.Since(p.began)}, p.last[n.Node.Name]
	quiet := now.after - before.after
	nextStep, moreBytes := now.step != before.step && quiet >= stepNotice, n.BytesLeft > 0 && quiet >= bytesNotice
	if !nextStep && !moreBytes {
		return ""
	}
	p.last[n.Node.Name] = now
	if n.BytesLeft == 0 {
		return n.Step
	}
	return n.Step + ", " + size.Text(n.BytesLeft) + " left"
}

// warnOfDroppedColumns warns that the values of dropped columns are not erased. PostgreSQL's VACUUM FULL does erase
// them, so users may expect that.
func warnOfDroppedColumns(s *session.Session) {
	const mostNamed = 10
	var names []string
	for d := range s.Cluster().Catalog.Snapshot().Streams() {
		if d.Schema != nil && slices.ContainsFunc(d.Schema.Columns, func(c state.Column) bool { return c.Dropped }) {
			names = append(names, quote.Name(d.Name))
		}
	}
	if len(names) > mostNamed {
		names = append(names[:mostNamed], fmt.Sprintf("and %d more", len(names)-mostNamed))
	}
	if len(names) > 0 {
		s.Out().Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "VACUUM FULL does not erase the dropped columns of %s", strings.Join(names, ", ")).
			WithDetail("Entries from before DROP COLUMN keep their values until they are trimmed or erased.").
			WithHint("Unless you have done so, use walle restore --erase COLUMN --erase-entry all: see docs/guide/erase.md."))
	}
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
