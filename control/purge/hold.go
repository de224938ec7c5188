package purge

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/internal/quote"
)

// Hold is a reason why a node's files may still contain deleted data (P2). Nodes exchange it as JSON.
type Hold struct {
	Reason   string // in lower case, without a full stop
	NextStep string // what the operator should do, in whole sentences
}

func (h Hold) Error() string { return h.Reason }

// Reasons joins the reasons of some holds.
func Reasons(holds []Hold) string {
	var reasons []string
	for _, h := range holds {
		reasons = append(reasons, h.Reason)
	}
	return strings.Join(reasons, "; ")
}

// NextSteps joins the next steps of some holds, without duplicates.
func NextSteps(holds []Hold) string {
	var steps []string
	for _, h := range holds {
		if h.NextStep != "" && !slices.Contains(steps, h.NextStep) {
			steps = append(steps, h.NextStep)
		}
	}
	return strings.Join(steps, " ")
}

// maxHolds is how many holds a node names.
const maxHolds = 5

func shorten(holds []Hold) []Hold {
	if len(holds) <= maxHolds {
		return holds
	}
	return append(holds[:maxHolds:maxHolds], Hold{Reason: fmt.Sprintf("%d more", len(holds)-maxHolds)})
}

const seeHealth = "Resolve what walle.health reports, and try again."

// holdOf returns the hold for an error. The parameter failure says what could not be done.
func holdOf(failure string, err error) Hold {
	switch h, isHold := errors.AsType[Hold](err); {
	case isHold:
		return h
	case errors.Is(err, store.ErrDamagedFiles):
		return Hold{err.Error(), "Once walle.health reports no damage, delete the files in the node's directory damaged/."}
	case errors.Is(err, store.ErrNoRoom):
		return Hold{err.Error(), "Free space on the node's disk: see docs/operations/disk-full.md."}
	case errors.Is(err, store.ErrFileInUse):
		return Hold{err.Error(), "Restart the node."}
	}
	return Hold{fmt.Sprintf("%s: %v", failure, err), seeHealth}
}

func silent() Hold {
	return Hold{"it does not answer", "Start the node. If it is gone for good, drop it, and erase its disk yourself."}
}

func missedTrim(d state.Desc) Hold {
	return Hold{"its replica of " + nameOf(d) + " has not followed a trim yet", seeHealth}
}

func setAside(d state.Desc, node string) Hold {
	return Hold{"its copy of " + nameOf(d) + " is set aside, and may have deleted entries",
		fmt.Sprintf("Wait until walle.changes is empty. If the copy stays, rescue what you need (docs/operations/copies.md), "+
			"and run ALTER NODE %s DISCARD COPY OF %s.", quote.Name(node), quote.Name(d.Label()))}
}

func unfinished(log state.Desc) Hold {
	return Hold{nameOf(log) + " keeps the keys or errors of trimmed entries that are not done",
		fmt.Sprintf("To give these entries up, run SKIP CONSUMER %s TRIMMED. If walle.deliveries shows one in flight, "+
			"first wait for its worker or its timeout.", quote.Name(log.Name))}
}

func nameOf(d state.Desc) string {
	if d.Consumer != nil {
		return `consumer "` + d.Name + `"`
	}
	return `stream "` + d.Name + `"`
}
