package session

import (
	"context"
	"net"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/definition"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
)

// QuerySession is a session as package query sees it: pgcatalog.Session and pgcatalog.SessionObjects.
type QuerySession struct {
	*settings.Session
	Counters
	session *Session
	style   query.Style // how the settings say that values are formatted
	path    string      // the setting search_path
	roles   seenRoles

	readClock bool // TransactionTime was called since ResetClockUse

}

// seenRoles caches the roles as the session sees them, in the field seen. The field "of" holds the catalog's roles from
// which they were derived.
type seenRoles struct{ of, seen *rights.State }

// Rights implements pgcatalog.SessionRights.
func (q *QuerySession) Rights() (*rights.State, rights.OID) {
	if now := q.session.Catalog().Rights(); now != q.roles.of {
		q.roles = seenRoles{now, pgcatalog.RightsAs(now, q.session.user)}
	}
	return q.roles.seen, q.session.access.Role()
}

func (q *QuerySession) User() string { return q.session.access.RoleName(q.session.access.Current) }
func (q *QuerySession) SessionUser() string {
	return q.session.access.RoleName(q.session.access.SessionUser)
}
func (q *QuerySession) Database() string       { return q.session.database }
func (q *QuerySession) BackendPID() int32      { return q.session.pid }
func (q *QuerySession) Style() query.Style     { return q.style }
func (q *QuerySession) ServerStart() time.Time { return q.session.node.started }

// TransactionTime returns when the transaction began. The first call may come during planning, for a literal such as
// 'now'.
func (q *QuerySession) TransactionTime() time.Time {
	q.readClock = true
	tx := &q.session.tx
	if tx.began.IsZero() {
		tx.began = q.ClockTime()
	}
	return tx.began
}

// HasReadClock reports whether TransactionTime was called since ResetClockUse. A plan that has read the clock would
// come out differently if it were rebuilt.
func (q *QuerySession) HasReadClock() bool { return q.readClock }

func (q *QuerySession) ResetClockUse() { q.readClock = false }

// Path returns the setting search_path.
func (q *QuerySession) Path() string { return q.path }

// UseStyle overrides the style in which literals are parsed, until restore is called.
func (q *QuerySession) UseStyle(style query.Style) (restore func()) {
	before := q.style
	q.style = style
	return func() { q.style = before }
}

func (q *QuerySession) StatementTime() time.Time { return q.session.tx.statementTime }

func (q *QuerySession) ClockTime() time.Time {
	return q.session.node.cfg.Engine.TimeOfDay(time.Now())
}

// Unlock implements pg_advisory_unlock_all, which connection pools call to reset a session. It ends the session's
// claims.
func (q *QuerySession) Unlock(ctx context.Context) error {
	if !q.session.tx.group.Empty() {
		return &pgerror.Error{Code: pgerrcode.ActiveSQLTransaction, Message: "pg_advisory_unlock_all() cannot run in a transaction that has appended",
			Hint: "COMMIT the transaction first."}
	}
	return failure.Ended(ctx, q.session.claims.Reset(ctx))
}

// ClientAddress and ServerAddress implement pgcatalog.SessionAddresses.
func (q *QuerySession) ClientAddress() net.Addr { return q.session.conn.RemoteAddr() }
func (q *QuerySession) ServerAddress() net.Addr { return q.session.conn.LocalAddr() }

// OwnDatabase implements pgcatalog.SessionAlias.
func (q *QuerySession) OwnDatabase() string { return q.session.node.cfg.Database }

// Cursors is for pg_cursors.
func (q *QuerySession) Cursors() []pgcatalog.Cursor { return q.session.portals.Cursors() }

// PreparedStatements is for pg_prepared_statements.
func (q *QuerySession) PreparedStatements() []pgcatalog.PreparedStatement {
	return q.session.protocol.PreparedStatements()
}

// Channels lists what the session listens to.
func (q *QuerySession) Channels() []string { return q.session.channels.names() }

// ResetStatements is pg_stat_statements_reset.
func (q *QuerySession) ResetStatements(role, database query.OID, queryID int64) error {
	err := q.MustBeSuperuser("pg_stat_statements_reset")
	if err == nil && (database == 0 || database == pgcatalog.DatabaseOID) {
		q.session.node.cluster.Usage.Local.Reset(rights.OID(role), uint64(queryID))
	}
	return err
}

// MustBeSuperuser implements pgcatalog.SessionStreams.
func (q *QuerySession) MustBeSuperuser(function string) error {
	actor, err := q.session.access.Actor()
	if err == nil && !actor.Super() {
		return pgerror.Newf(pgerrcode.InsufficientPrivilege, "permission denied for function %s", function)
	}
	return err
}

// StreamOptions implements pgcatalog.SessionStreams.
func (q *QuerySession) StreamOptions(stream query.OID) []string {
	now := q.session.Catalog()
	if d, ok := streamOfOID(now, stream); ok {
		return definition.RelOptions(now, d)
	}
	return nil
}

// TempTotals implements pgcatalog.SessionStreams.
func (q *QuerySession) TempTotals() (files, bytes int64) { return q.session.temp.Totals() }

// ScanCounts implements pgcatalog.SessionStreams.
func (q *QuerySession) ScanCounts() *pgcatalog.ScanCounts { return &q.session.node.scans }

// streamOfOID finds the stream that has the given OID, or that has an index with that OID.
func streamOfOID(now *state.Snapshot, oid query.OID) (state.Desc, bool) {
	if id, ok := pgcatalog.CreatedIndexID(oid); ok {
		return now.StreamOfIndexID(state.IndexID(id))
	}
	return now.StreamByOID(uint32(pgcatalog.StreamOID(oid)))
}
