package console

import (
	"context"
	"fmt"
	"strconv"
	"time"
)

// consumerDetails is a whole row of walle.consumers.
type consumerDetails struct {
	consumer
	CreatedAt       time.Time `json:"created_at"`
	Ordered         bool
	TimeoutMS       *int64 `json:"timeout_ms"`
	MaxAttempts     *int64 `json:"max_attempts"`
	InFlight        *int64 `json:"in_flight"`
	Delayed         *int64
	OldestWaitingAt *time.Time `json:"oldest_waiting_at"`
}

func selectConsumer(ctx context.Context, s *session, name string) (consumerDetails, error) {
	found, err := selectConsumers[consumerDetails](ctx, s, "WHERE name = "+literal(name))
	switch {
	case err != nil:
		return consumerDetails{}, err
	case len(found) == 0:
		return consumerDetails{}, &problem{
			Title: fmt.Sprintf("There is no consumer %q", name),
			Hint:  "It may have been dropped or renamed, or your role has no privilege on its stream.",
		}
	}
	return found[0], nil
}

func loadConsumer(ctx context.Context, s *session, q params) (any, error) {
	return some(selectConsumer(ctx, s, q.Get("consumer")))
}

const deliveriesPerPage = 20

// delivery is a row of walle.deliveries.
type delivery struct {
	Entry, Attempts            int64
	State, Worker, Node, Error string
	Since, Due                 *time.Time
}

func (d delivery) Condition() condition {
	switch d.State {
	case "in_flight":
		return condition{well, "In flight"}
	case "parked":
		return condition{down, "Parked"}
	}
	return condition{degraded, label(d.State)}
}

type deliveriesView struct {
	Consumer   consumerDetails
	Deliveries []delivery
	Next       string // the entry after which the next page begins; "" on the last page
}

// loadDeliveries lists the oldest entries that are with a worker, or wait for another attempt.
func loadDeliveries(ctx context.Context, s *session, q params) (any, error) {
	return some(selectDeliveries(ctx, s, q.Get("consumer"), "state <> 'parked'"))
}

func loadParked(ctx context.Context, s *session, q params) (any, error) {
	after, _ := strconv.ParseInt(q.Get("after"), 10, 64) // otherwise the first page
	return some(selectDeliveries(ctx, s, q.Get("consumer"), fmt.Sprint("state = 'parked' AND entry_id > ", after)))
}

func selectDeliveries(ctx context.Context, s *session, name, where string) (view deliveriesView, err error) {
	if view.Consumer, err = selectConsumer(ctx, s, name); err != nil || !view.Consumer.HasWorkers() {
		return view, err
	}
	view.Deliveries, err = selectAll[delivery](ctx, s, fmt.Sprintf(
		`SELECT entry_id, attempts, state, coalesce(worker, ''), coalesce(worker_node, ''), coalesce(error, ''), since, due_at
FROM walle.deliveries WHERE consumer = %s AND %s ORDER BY entry_id LIMIT %d`, literal(name), where, deliveriesPerPage+1))
	if len(view.Deliveries) > deliveriesPerPage {
		view.Deliveries = view.Deliveries[:deliveriesPerPage]
		view.Next = fmt.Sprint(view.Deliveries[deliveriesPerPage-1].Entry)
	}
	return view, err
}
