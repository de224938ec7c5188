package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/cmd/walle/internal/client"
)

// panelTimeout is long enough for the system relations to give up on a node that has just begun to hang.
const panelTimeout = 6 * time.Second

// loader loads the data of a panel. On an error, it returns nil or the part that it has loaded.
type loader func(context.Context, *session, params) (any, error)

// panels returns the panels that only read, by name. The template of each is "panel-" and its name.
func panels(h *history, lags *lagHistory) map[string]loader {
	return map[string]loader{
		"health": loadHealth, "verdict": loadVerdict, "charts": h.loadCharts, "moves": loadMoves,
		"survival": loadSurvival,
		"streams":  loadStreams, "summary": loadSummary, "replicas": loadReplicas, "terms": loadTerms, "claims": loadClaims,
		"columns": loadColumns, "entries": loadEntries, "entry": loadEntry, "fields": loadEntry,
		"consumers": loadConsumers, "writers": loadWriters, "sessions": loadSessions,
		"indexes": loadIndexes, "roles": loadRoles, "statements": loadStatements,
		"consumer": loadConsumer, "lag": lags.loadCharts, "deliveries": loadDeliveries, "parked": loadParked,
	}
}

// panelView is what the template of a panel gets.
type panelView struct {
	Data    any
	Problem *problem
	Query   params
	Session *session // already released; nil if no node has answered
}

func (c *Console) servePanel(name string, timeout time.Duration, load loader) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		var view panelView
		var err error
		if view.Query, err = paramsOf(r); err == nil {
			view.Session, err = c.pool.show(ctx, func(s *session) (err error) {
				view.Data, err = load(ctx, s, view.Query)
				return err
			})
		}
		if view.Session != nil {
			err = view.Session.explain(err, timeout, view.Query)
			view.Session.release()
		}
		view.Problem = problemOf(err)
		c.render(w, http.StatusOK, "panel-"+name, view)
	}
}

// explain says in plain words that a session has timed out or lost its connection. It returns other errors as they are.
func (s *session) explain(err error, timeout time.Duration, q params) error {
	_, explained := errors.AsType[*problem](err)
	switch {
	case err == nil || explained:
		return err
	case errors.Is(err, context.DeadlineExceeded):
		return &problem{
			Title:    fmt.Sprintf("No answer from node %s within %v", s.Node, timeout),
			Hint:     "The query may be slow, or be waiting for a majority. The overview shows whether there is one.",
			TimedOut: true,
			Retry:    q.Get("where") == "", // do not retry a condition, which may be too slow every time
		}
	case s.conn.IsClosed():
		return &problem{Title: "The connection to node " + s.Node + " was lost", Detail: err.Error(), Retry: true}
	}
	return err
}

// paramsOf returns the parameters of a request. It fails if a value is not valid SQL text.
func paramsOf(r *http.Request) (params, error) {
	if err := r.ParseForm(); err != nil {
		return params{}, err
	}
	for name := range r.Form {
		if value := r.Form.Get(name); !utf8.ValidString(value) || strings.ContainsRune(value, 0) {
			return params{}, fmt.Errorf("parameter %q is not valid text", name)
		}
	}
	return params{r.Form}, nil
}

// problem is an error as a panel shows it.
type problem struct {
	Title, Detail, Hint string
	Code                string // SQLSTATE
	Unreachable         bool   // no node has answered
	Retry               bool   // the script reloads the panel, even a panel that does not normally refresh
	TimedOut            bool
}

func (p *problem) Error() string { return p.Title }

// MayLackMajority reports whether the cause may be that the node reaches no majority. In that case the node's own copy
// is still readable.
func (p *problem) MayLackMajority() bool { return p.TimedOut || p.Code == client.CannotConnectNow }

// problemOf converts an error to a problem. It returns nil if err is nil.
func problemOf(err error) *problem {
	if err == nil {
		return nil
	}
	if p, ok := errors.AsType[*problem](err); ok {
		return p
	}
	if e, ok := errors.AsType[*unreachableError](err); ok {
		return &problem{
			Title: "No node accepts a session", Detail: errors.Join(e.causes...).Error(), Unreachable: true, Retry: true,
			Hint: "Check that the nodes run, and that this machine can reach them. The console keeps trying.",
		}
	}
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return &problem{Title: e.Message, Detail: e.Detail, Hint: e.Hint, Code: e.Code}
	}
	return &problem{Title: err.Error()}
}

// some adapts a function's results to those of a loader. On an error it returns nil data, so that a failed panel does
// not show an empty table.
func some[T any](data T, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return &data, nil // a template treats a pointer as true, even if it points to an empty list
}
