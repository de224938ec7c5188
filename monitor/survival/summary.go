package survival

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/size"
)

// Query is the SQL query that returns the fields of each Loss, in their order.
const Query = `SELECT kind, coalesce(name, ''), nodes, stopped_streams, examples, stops_catalog, repair, missing_bytes
FROM walle.survival`

// Summary is the answer for all failure domains of one kind. Scripts read its JSON, so its fields must not be
// renamed.
type Summary struct {
	Kind       Kind   `json:"kind"`
	Survives   bool   `json:"survives"`   // no loss of a single domain stops a stream or the catalog
	Repairable bool   `json:"repairable"` // in addition, all replicas can be rebuilt after each such loss
	Text       string `json:"text"`
}

// Summarize returns a Summary for each kind that occurs in losses.
func Summarize(losses []Loss) (summaries []Summary) {
	for _, kind := range kinds {
		all := where(losses, func(l Loss) bool { return l.Kind == kind })
		if len(all) == 0 {
			continue
		}
		harmful := where(all, func(l Loss) bool { return l.Stopped > 0 || l.StopsCatalog })
		s := Summary{Kind: kind, Survives: len(harmful) == 0}
		s.Repairable = s.Survives && len(withRepair(all, Possible)) == len(all)
		switch {
		case !slices.ContainsFunc(all, func(l Loss) bool { return !slices.Equal(l.Nodes, all[0].Nodes) }):
			s.Text = fmt.Sprintf("All nodes share one %s, so its loss stops everything.", kind)
		case s.Survives:
			s.Text = fmt.Sprintf("All streams survive the loss of any one %s.", kind) + describeRepair(all, "")
		default:
			s.Text = describeHarm(harmful) + describeRepair(all, " the streams that survive")
		}
		summaries = append(summaries, s)
	}
	return summaries
}

// describeHarm gives the details of the worst loss, and names the other losses.
func describeHarm(losses []Loss) string {
	slices.SortStableFunc(losses, func(a, b Loss) int { return b.Stopped - a.Stopped })
	worst := losses[0]
	var stopped []string
	if worst.Stopped > 0 {
		examples := strings.Join(worst.Examples, ", ")
		if worst.Stopped > len(worst.Examples) {
			examples += ", …"
		}
		stopped = append(stopped, fmt.Sprintf("%s (%s)", plural.Count(worst.Stopped, "stream", "streams"), examples))
	}
	if worst.StopsCatalog {
		stopped = append(stopped, "the catalog")
	}
	text := fmt.Sprintf("The loss of %s stops %s.", names(losses[:1]), strings.Join(stopped, " and "))
	if len(losses) > 1 {
		text += fmt.Sprintf(" The cluster also depends on %s.", names(losses[1:]))
	}
	return text
}

// describeRepair names the greatest obstacle to a repair. The result and the argument object each begin with a
// space, unless they are empty.
func describeRepair(losses []Loss, object string) string {
	noRoom, noNode := withRepair(losses, NoRoom), withRepair(losses, NoNode)
	switch {
	case len(noRoom) > 0:
		slices.SortStableFunc(noRoom, func(a, b Loss) int { return cmp.Compare(b.MissingBytes, a.MissingBytes) })
		return fmt.Sprintf(" A repair would lack up to %s (%s).", size.Text(noRoom[0].MissingBytes), names(noRoom))
	case len(noNode) == len(losses):
		return " A repair would need a new node."
	case len(noNode) > 0:
		return fmt.Sprintf(" A repair would need a new node (%s).", names(noNode))
	case len(withRepair(losses, Unknown)) > 0:
		return " The room for a repair is not known."
	case len(withRepair(losses, NoMajority)) > 0:
		return ""
	}
	return " There is room to repair" + object + "."
}

// names lists the first few domains, as in "hosts a, b, c and 2 more".
func names(losses []Loss) string {
	var list []string
	for _, l := range losses[:min(len(losses), maxExamples)] {
		list = append(list, cmp.Or(l.Name, "(unnamed)"))
	}
	kind := string(losses[0].Kind)
	text := plural.Form(len(losses), kind, kind+"s") + " " + strings.Join(list, ", ")
	if more := len(losses) - len(list); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

func withRepair(losses []Loss, r Repair) []Loss {
	return where(losses, func(l Loss) bool { return l.Repair == r })
}

func where(losses []Loss, is func(Loss) bool) []Loss {
	return slices.DeleteFunc(slices.Clone(losses), func(l Loss) bool { return !is(l) })
}
