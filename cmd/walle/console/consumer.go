package console

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// consumerDetails is a whole row of walle.consumers.
type consumerDetails struct {
	consumer
	CreatedAt       time.Time `json:"created_at"`
	Ordered         bool
	TimeoutMS       *int64     `json:"timeout_ms"`
	MaxAttempts     *int64     `json:"max_attempts"`
	OldestWaitingAt *time.Time `json:"oldest_waiting_at"`
	Due, Filter     string
	Owner           string
	Grantees        []string
	RetryForMS      *int64 `json:"retry_for_ms"`
	MaxInFlight     *int64 `json:"max_in_flight"`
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
	Consumer     consumerDetails
	Deliveries   []delivery
	Next         string // the entry after which the next page begins; "" on the last page
	ErrorsHidden bool   // the session's role may not see the errors
}

// loadDeliveries lists the entries that are with a worker, or wait for another attempt. It shares a page with
// loadParked, so its paging parameter has a different name.
func loadDeliveries(ctx context.Context, s *session, q params) (any, error) {
	after, _ := strconv.ParseInt(q.Get("out_after"), 10, 64) // a missing or invalid value means the first page
	return some(selectDeliveries(ctx, s, q.Get("consumer"), fmt.Sprint("state <> 'parked' AND entry_id > ", after)))
}

type parkedView struct {
	deliveriesView
	Key    string             // the name of the stream's key
	Fields map[string][]field // by entry
	First  int64              // the oldest entry that the stream keeps
}

// loadParked lists parked entries with their values. If only the values cannot be read, it returns the list and the error.
func loadParked(ctx context.Context, s *session, q params) (any, error) {
	after, _ := strconv.ParseInt(q.Get("after"), 10, 64) // a missing or invalid value means the first page
	list, err := selectDeliveries(ctx, s, q.Get("consumer"), fmt.Sprint("state = 'parked' AND entry_id > ", after))
	view := parkedView{deliveriesView: list}
	if err != nil || len(list.Deliveries) == 0 || list.Consumer.Stream == "" {
		return some(view, err)
	}
	return &view, view.readValues(ctx, s)
}

func (v *parkedView) readValues(ctx context.Context, s *session) error {
	t, err := openTable(ctx, s, params{url.Values{"stream": {v.Consumer.Stream}}})
	if err != nil {
		return err
	}
	key, err := keyColumn(ctx, s, v.Consumer.Stream, t.columns)
	if err != nil {
		return err
	}
	if key != nil {
		v.Key = key.Name
	}
	var ids []string
	for _, d := range v.Deliveries {
		if d.Entry >= t.kept.From {
			ids = append(ids, fmt.Sprint(d.Entry))
		}
	}
	wanted := search{within: t.kept, where: "entry_id = ANY ('{" + strings.Join(ids, ",") + "}')", oldestFirst: true}
	entries, err := t.read(ctx, wanted, t.preview(""), len(ids))
	if err != nil {
		return err
	}
	v.First, v.Fields = t.kept.From, map[string][]field{}
	for _, e := range entries {
		v.Fields[e.ID] = e.Fields
	}
	return nil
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
	if err == nil && len(view.Deliveries) > 0 && !slices.ContainsFunc(view.Deliveries, func(d delivery) bool { return d.Error != "" }) {
		view.ErrorsHidden, err = areErrorsHidden(ctx, s, view.Consumer)
	}
	return view, err
}

// areErrorsHidden reports whether walle.deliveries hides a consumer's errors from this session, by showing null.
// Errors often quote entries, so only a role that could be a worker sees them.
func areErrorsHidden(ctx context.Context, s *session, c consumerDetails) (hidden bool, err error) {
	if c.Stream == "" {
		return true, nil
	}
	sql := fmt.Sprintf(`SELECT NOT (has_table_privilege(%s, 'SELECT') AND bool_or(CASE r WHEN 'public' THEN true ELSE pg_has_role(r, 'USAGE') END))
FROM unnest(%s) r`, literal(relationOf(c.Stream)), literals(append(c.Grantees, c.Owner)))
	err = s.conn.QueryRow(ctx, sql).Scan(&hidden)
	return hidden, err
}
