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
	Hold                                         bool
	AckedAt                                      *time.Time `json:"acked_at"`
}

func (c consumer) HasWorkers() bool { return c.Readers == "any" }

func (c consumer) Condition() condition {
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
	Consumers []consumer
	MaxLag    int64  // at least 1; the scale of the bars
	Next      string // the name after which the next page begins; "" on the last page
}

// loadConsumers lists those of one stream or of all, by name or with the greatest lag first.
func loadConsumers(ctx context.Context, s *session, q params) (any, error) {
	where, limit := "name > "+literal(q.Get("after")), limitOf(q, consumersPerPage)
	if name := q.Get("stream"); name != "" {
		where += " AND stream = " + literal(name)
	}
	order := "state IN ('lost', 'unavailable', 'unconfirmed') DESC, lag DESC NULLS LAST, name"
	if q.Get("order") != "lag" {
		// The names are in the catalog. The node then asks other nodes only about the consumers of this page.
		names := fmt.Sprintf("SELECT name FROM walle.consumers WHERE %s ORDER BY name LIMIT %d", where, limit+1)
		where, order = "name = ANY (ARRAY("+names+"))", "name"
	}
	list, err := selectConsumers[consumer](ctx, s, fmt.Sprintf("WHERE %s ORDER BY %s LIMIT %d", where, order, limit+1))
	view := consumersView{Consumers: list, MaxLag: 1}
	if len(list) > limit {
		view.Consumers, view.Next = list[:limit], list[limit-1].Name
	}
	for _, c := range view.Consumers {
		view.MaxLag = max(view.MaxLag, orZero(c.Lag))
	}
	return some(view, err)
}

// selectConsumers reads rows of walle.consumers as JSON, because release 0.3 lacks the columns of workers.
func selectConsumers[T any](ctx context.Context, s *session, clauses string) ([]T, error) {
	rows, _ := s.conn.Query(ctx, s.note("SELECT to_json(c) FROM walle.consumers c "+clauses)) // CollectRows returns the error
	return pgx.CollectRows(rows, pgx.RowTo[T])
}
