package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/monitor/health"
	"github.com/walle-log/walle/monitor/survival"
)

// The verdicts.
const (
	well     = "well"
	degraded = "degraded"
	down     = "down"
)

// noAnswer is the problem of a cluster that cannot be asked.
const noAnswer health.Problem = "no_answer"

// report is the output of the command. Scripts read its JSON, so a field keeps its name.
type report struct {
	Status   string    `json:"status"`
	Host     string    `json:"host,omitempty"` // the host that answered
	Findings []finding `json:"findings"`

	LastBackup *time.Time `json:"last_backup,omitempty"`

	Survival     []survival.Summary `json:"survival,omitempty"`
	survivalLate bool               // the host did not report Survival in time

	source *pgx.ConnConfig // of Host
}

// finding is a row of walle.health.
type finding struct {
	Status   string         `json:"status"`
	Problem  health.Problem `json:"problem,omitempty"`
	Node     string         `json:"node,omitempty"`
	Streams  *int64         `json:"streams,omitempty"`
	Reason   string         `json:"reason"`
	NextStep string         `json:"next_step,omitempty"`
}

// unsettled returns the first finding that shows an incomplete replica or an unreliable node, or nil.
func (r report) unsettled() *finding {
	absent := []health.Problem{health.NodeDown, health.NodeHung, health.NodeStarting, health.NodeStopping, health.LinkDown, health.DiskHung}
	for _, f := range r.Findings {
		// The state of an overloaded node's replicas is not known.
		late := f.Problem == health.NodeOverloaded && f.Status != well
		if f.Status == down || f.Streams != nil || late || slices.Contains(absent, f.Problem) {
			return &f
		}
	}
	return nil
}

// nodesWell reports whether all findings are well, apart from problems of consumers, services, the archive, backups or
// purges.
func (r report) nodesWell() bool {
	return !slices.ContainsFunc(r.Findings, func(f finding) bool {
		return f.Status != well && !f.Problem.IsOfConsumers() && !f.Problem.IsOfArchive() &&
			f.Problem != health.BackupOverdue && f.Problem != health.PurgeLate && f.Problem != health.ServiceLeaderless
	})
}

// These limits keep the report on a screen of 80 by 24 characters.
const (
	width       = 79
	bodyLines   = 22
	reasonLines = 12
	stepLines   = 6
)

func (r report) print(out output.Printer) error {
	if out.JSON {
		return out.Object(r)
	}
	err := out.Line(r.headline())
	body := append(r.backupLines(), r.body()...)
	for _, line := range append(body, r.survivalLines(bodyLines-len(body))...) {
		err = cmp.Or(err, out.Line(output.Plain, line))
	}
	return err
}

// body returns the lines with the reasons and the next steps. It includes as many of them as fit on the screen.
func (r report) body() []string {
	var reasons, steps []string
	for i, f := range r.Findings {
		reason := f.Reason
		if f.Status == well && f.Problem != "" {
			reason = "Note: " + reason
		}
		more := item(reason)
		if i > 0 && len(reasons)+len(more) > reasonLines {
			reasons = append(reasons, fmt.Sprintf("  … and %d more: see walle status --json", len(r.Findings)-i))
			break
		}
		reasons = append(reasons, more...)
		repeated := slices.ContainsFunc(r.Findings[:i], func(other finding) bool { return other.NextStep == f.NextStep })
		if more = item(f.NextStep); !repeated && (steps == nil || len(steps)+len(more) <= stepLines) {
			steps = append(steps, more...)
		}
	}
	if steps == nil {
		return slices.Concat([]string{""}, reasons)
	}
	return slices.Concat([]string{""}, reasons, []string{"", "Next:"}, steps)
}

func (r report) headline() (output.Style, string) {
	asked := " (asked " + r.Host + ")"
	switch {
	case r.Host == "":
		return output.Red, "DOWN: the cluster cannot be reached"
	case r.Status == down:
		return output.Red, "DOWN: appends fail" + asked
	case r.Status == well:
		return output.Green, "WELL" + asked
	}
	return output.Yellow, "DEGRADED: appends work, but the cluster needs attention" + asked
}

// item wraps a text as an item of a list. An empty text has no lines.
func item(text string) (lines []string) {
	for word := range strings.FieldsSeq(output.Escape(text)) {
		last := len(lines) - 1
		switch {
		case last < 0:
			lines = append(lines, "  - "+word)
		case utf8.RuneCountInString(lines[last]+" "+word) > width:
			lines = append(lines, "    "+word)
		default:
			lines[last] += " " + word
		}
	}
	return lines
}
