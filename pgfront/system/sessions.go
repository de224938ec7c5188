package system

import (
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/activity"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

var (
	sessionColumns = []relation.Column{
		text("node"), column("pid", datum.Int4OID), text("user_name"), text("database"), text("client_addr"),
		text("application_name"), text("state"), text("statement"), column("started_at", datum.TimestamptzOID),
		column("state_since", datum.TimestamptzOID), bigint("in_flight"), text("tls_version"), text("tls_cipher"),
		bigint("query_id"),
	}
	sessionsDesc        = relation.SystemDesc("sessions", firstOID+5, sessionColumns...)
	clusterSessionsDesc = relation.SystemDesc("cluster_sessions", firstOID+9, sessionColumns...)
)

// listSessions lists this node's sessions. It asks no other node, so it works without a majority.
func (w *schema) listSessions(context.Context) ([][]query.Value, error) {
	return w.sessionRows(w.session.Sessions())
}

func (w *schema) listClusterSessions(ctx context.Context) ([][]query.Value, error) {
	list, err := w.session.ClusterSessions(ctx)
	if err != nil {
		return nil, err
	}
	return w.sessionRows(list)
}

// sessionRows returns the rows for some sessions. About the sessions of other roles, it reveals only as much as
// PostgreSQL's pg_stat_activity does.
func (w *schema) sessionRows(list []activity.Session) ([][]query.Value, error) {
	watcher, err := w.session.Actor()
	if err != nil {
		return nil, err
	}
	slices.SortFunc(list, func(a, b activity.Session) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), a.Started.Compare(b.Started))
	})
	rows := make([][]query.Value, len(list))
	for i, s := range list {
		row := []query.Value{
			datum.String(s.Node), number(int(s.PID)), datum.String(s.User), datum.String(s.Database),
			datum.Null, datum.String(s.Application), datum.Null, datum.String("<insufficient privilege>"),
			datum.Null, datum.Null, datum.Null, datum.Null, datum.Null, datum.Null,
		}
		if watcher.Has(rights.PgReadAllStats) || watcher.Has(s.Role) {
			row[4], row[6], row[7] = datum.String(s.Client), datum.String(s.State), datum.String(s.Statement)
			row[8], row[9], row[10] = datum.Time(s.Started), datum.Time(s.StateSince), number(s.InFlight)
			row[11], row[12] = textOrNull(s.TLSVersion), textOrNull(s.TLSCipher)
			if s.QueryID != 0 {
				row[13] = number(s.QueryID)
			}
		}
		rows[i] = row
	}
	return rows, nil
}
