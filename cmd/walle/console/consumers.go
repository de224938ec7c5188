package console

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

const consumersPerPage = 30

// consumer is a row of walle.consumers: a consumer, or a replication slot if it has a plugin.
type consumer struct {
	Name, Stream, State, Reader, Readers, Plugin string
	ReaderNode                                   string `json:"reader_node"`
	Entry                                        *int64 `json:"entry_id"`
	Lag, Parked                                  *int64
	Workers, Unfinished, Waiting                 *int64
	Delayed, Scheduled                           *int64
	InFlight                                     *int64 `json:"in_flight"`
	NextDueAt                                    string `json:"next_due_at"`
	Hold                                         bool
	AckedAt                                      *time.Time `json:"acked_at"`
}

func (c consumer) HasWorkers() bool { return c.Readers == "any" }

// Overdue counts the entries that are due and not done. It differs from a queue's lag, which also includes finished
// and scheduled entries.
func (c consumer) Overdue() *int64 {
	if c.Unfinished == nil {
		return c.Lag
	}
	return new(max(0, *c.Unfinished-orZero(c.Scheduled)))
}

// NextDue returns when the next scheduled entry is due, or nil if none is due within a century. Programs express
// "never" as a distant year, which would overflow a time.Duration or have too many digits for the JSON form of a
// time.Time.
func (c consumer) NextDue() *time.Time {
	due, err := time.Parse(time.RFC3339, c.NextDueAt)
	if err != nil || due.After(time.Now().AddDate(100, 0, 0)) {
		return nil
	}
	return &due
}

// Blocked counts the entries that wait behind a parked entry of their key: the unfinished ones in no other state.
func (c consumer) Blocked() int64 {
	if c.Unfinished == nil || orZero(c.Parked) == 0 {
		return 0
	}
	return max(0, *c.Overdue()-*c.Parked-orZero(c.Waiting)-orZero(c.InFlight)-orZero(c.Delayed))
}

// byUrgency puts the consumers that need a person first, and then sorts by Overdue.
const byUrgency = `state IN ('lost', 'unavailable', 'unconfirmed') DESC,
  coalesce(parked, 0) > 0 DESC,
  coalesce(unfinished - scheduled, lag) DESC NULLS LAST, name`

// BlockedIsExact reports whether Blocked is certain to be exact. The node estimates a large backlog from a sample, and
// such an estimate always counts at least one entry as waiting.
func (c consumer) BlockedIsExact() bool { return orZero(c.Waiting) == 0 }

// WorkersSilent reports whether entries are with workers that have not called since a restart or a failover.
func (c consumer) WorkersSilent() bool { return c.State == "idle" && orZero(c.InFlight) > 0 }

func (c consumer) Condition() condition {
	if c.WorkersSilent() {
		return condition{degraded, "Workers silent"}
	}
	if c.State == "idle" && orZero(c.Waiting) > 0 {
		return condition{degraded, "No worker"}
	}
	if orZero(c.Parked) > 0 && (c.State == "active" || c.State == "idle") {
		return condition{degraded, number(*c.Parked) + " parked"}
	}
	switch c.State {
	case "active":
		return condition{well, "Active"}
	case "lost", "unavailable", "unconfirmed":
		return condition{down, label(c.State)}
	case "paused":
		return condition{degraded, "Paused"}
	case "idle":
		if orZero(c.Lag) > 0 && c.Waiting == nil { // the lag of a queue includes finished and scheduled entries
			return condition{degraded, "No reader"}
		}
	}
	return condition{neutral, label(c.State)}
}

type consumersView struct {
	Consumers  []consumer
	MaxOverdue int64  // at least 1; the scale of the bars
	Next       string // the name after which the next page begins; "" on the last page
}

// loadConsumers lists the consumers of one stream or of all streams, ordered by name or by urgency.
func loadConsumers(ctx context.Context, s *session, q params) (any, error) {
	where, limit := "name > "+literal(q.Get("after")), limitOf(q, consumersPerPage)
	if name := q.Get("stream"); name != "" {
		where += " AND stream = " + literal(name)
	}
	order := byUrgency
	if q.Get("order") != "lag" {
		// Select the page's names first, which needs only the catalog. The node then asks other nodes only about the
		// consumers on this page.
		names := fmt.Sprintf("SELECT name FROM walle.consumers WHERE %s ORDER BY name LIMIT %d", where, limit+1)
		where, order = "name = ANY (ARRAY("+names+"))", "name"
	}
	list, err := selectConsumers[consumer](ctx, s, fmt.Sprintf("WHERE %s ORDER BY %s LIMIT %d", where, order, limit+1))
	view := consumersView{Consumers: list, MaxOverdue: 1}
	if len(list) > limit {
		view.Consumers, view.Next = list[:limit], list[limit-1].Name
	}
	for _, c := range view.Consumers {
		view.MaxOverdue = max(view.MaxOverdue, orZero(c.Overdue()))
	}
	return some(view, err)
}

// selectConsumers reads rows of walle.consumers as JSON, so that T can take any of their columns.
func selectConsumers[T any](ctx context.Context, s *session, clauses string) ([]T, error) {
	rows, _ := s.conn.Query(ctx, s.note("SELECT to_json(c) FROM walle.consumers c "+clauses)) // CollectRows returns the error
	return pgx.CollectRows(rows, pgx.RowTo[T])
}
