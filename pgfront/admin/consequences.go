package admin

import (
	"context"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// This file has the warnings about what a statement does to other programs.

const (
	// warningTimeout is how long a statement waits for the information that a warning needs, such as the positions of
	// consumers.
	warningTimeout = 2 * time.Second
	// consumersNamed is how many consumers a warning names.
	consumersNamed = 10
)

// WarnLostConsumers warns of the consumers whose unread entries a trim has removed, so that they are lost or may
// become lost. The trim has removed the entries in [first, end).
func WarnLostConsumers(ctx context.Context, s Session, stream state.Desc, first, end replication.EntryID) {
	if first >= end {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, warningTimeout)
	defer cancel()
	victims := s.Cluster().Consumers().VictimsOfTrim(ctx, stream.ID, first, end)
	if lost := victims.Lost; lost != nil {
		s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "%s of stream \"%s\" %s lost",
			plural.Count(len(lost), "consumer", "consumers"), stream.Name, plural.Form(len(lost), "is", "are")).
			WithDetail("The trim has removed entries that were not acknowledged by %s.", listConsumers(lost)).
			WithHint("To go on without these entries, use ALTER CONSUMER … RESTART, or with workers SKIP CONSUMER … TRIMMED.").
			WithFact("lost_consumers", len(lost)))
	}
	if unfinished := victims.Unfinished; unfinished != nil {
		s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "the trim has removed unfinished entries of %s of stream \"%s\"",
			plural.Count(len(unfinished), "consumer", "consumers"), stream.Name).
			WithDetail("In %s, entries that have failed are parked. One that has had no attempt makes the consumer lost when its turn comes.",
				listConsumers(unfinished)).
			WithHint("To give these entries up, use SKIP CONSUMER … TRIMMED."))
	}
	if unknown := victims.Unknown; unknown != nil {
		s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "%s of stream \"%s\" may be lost",
			plural.Count(len(unknown), "consumer", "consumers"), stream.Name).
			WithDetail("No position could be read in time for %s.", listConsumers(unknown)).
			WithHint("walle.consumers shows which are lost."))
	}
}

func listConsumers(list []state.Desc) string {
	var names []string
	for _, d := range list[:min(len(list), consumersNamed)] {
		names = append(names, quote.Delimited(d.Name))
	}
	if len(list) > consumersNamed {
		names = append(names, "…")
	}
	return strings.Join(names, ", ")
}
