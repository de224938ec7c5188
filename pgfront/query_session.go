package pgfront

import (
	"context"
	"net"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/definition"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
)

// querySession is a session as package query sees it: pgcatalog.Session and pgcatalog.SessionObjects.
type querySession struct {
	*settings.Session
	counters
	session *session
	style   query.Style // of the settings
	path    string      // the setting search_path
	roles   seenRoles

	readClock bool // TransactionTime was called since resetClockUse

}

// seenRoles is the roles as the session sees them, made from those of the catalog.
type seenRoles struct{ of, seen *rights.State }

// Rights is pgcatalog.SessionRights's.
func (q *querySession) Rights() (*rights.State, rights.OID) {
	if now := q.session.knownCatalog().Rights(); now != q.roles.of {
		q.roles = seenRoles{now, pgcatalog.RightsAs(now, q.session.user)}
	}
	return q.roles.seen, q.session.access.Role()
}

func (q *querySession) User() string { return q.session.access.RoleName(q.session.access.Current) }
func (q *querySession) SessionUser() string {
	return q.session.access.RoleName(q.session.access.SessionUser)
}
func (q *querySession) Database() string       { return q.session.database }
func (q *querySession) BackendPID() int32      { return q.session.pid }
func (q *querySession) Style() query.Style     { return q.style }
func (q *querySession) ServerStart() time.Time { return q.session.node.started }

// TransactionTime is when the transaction began. A plan that reads 'now' may be the first to ask.
func (q *querySession) TransactionTime() time.Time {
	q.readClock = true
	tx := &q.session.tx
	if tx.began.IsZero() {
		tx.began = q.ClockTime()
	}
	return tx.began
}

// hasReadClock reports whether TransactionTime was called since resetClockUse. A plan that has called it cannot be made again.
func (q *querySession) hasReadClock() bool { return q.readClock }

func (q *querySession) resetClockUse() { q.readClock = false }

// Path returns the setting search_path.
func (q *querySession) Path() string { return q.path }

// useStyle makes literals be read in a style other than that of the settings, until restore.
func (q *querySession) useStyle(style query.Style) (restore func()) {
	before := q.style
	q.style = style
	return func() { q.style = before }
}

func (q *querySession) StatementTime() time.Time { return q.session.tx.statementTime }

func (q *querySession) ClockTime() time.Time {
	return q.session.node.cfg.Engine.TimeOfDay(time.Now())
}

// Unlock is pg_advisory_unlock_all, with which pools make a session free of locks.
func (q *querySession) Unlock(ctx context.Context) error {
	if !q.session.tx.group.empty() {
		return &pgerror.Error{Code: pgerrcode.ActiveSQLTransaction, Message: "pg_advisory_unlock_all() cannot run in a transaction that has appended",
			Hint: "COMMIT the transaction first."}
	}
	return ended(ctx, q.session.claims.Reset(ctx))
}

// ClientAddress and ServerAddress are pgcatalog.SessionAddresses'.
func (q *querySession) ClientAddress() net.Addr { return q.session.conn.RemoteAddr() }
func (q *querySession) ServerAddress() net.Addr { return q.session.conn.LocalAddr() }

// OwnDatabase is pgcatalog.SessionAlias's.
func (q *querySession) OwnDatabase() string { return q.session.node.cfg.Database }

// Cursors is for pg_cursors.
func (q *querySession) Cursors() []pgcatalog.Cursor { return q.session.portals.cursors() }

// PreparedStatements is for pg_prepared_statements.
func (q *querySession) PreparedStatements() []pgcatalog.PreparedStatement {
	return q.session.protocol.preparedStatements()
}

// Channels lists what the session listens to.
func (q *querySession) Channels() []string { return q.session.channels.names() }

// ResetStatements is pg_stat_statements_reset.
func (q *querySession) ResetStatements(role, database query.OID, queryID int64) error {
	err := q.MustBeSuperuser("pg_stat_statements_reset")
	if err == nil && (database == 0 || database == pgcatalog.DatabaseOID) {
		q.session.node.cluster.Usage.Local.Reset(rights.OID(role), uint64(queryID))
	}
	return err
}

// MustBeSuperuser is pgcatalog.SessionStreams'.
func (q *querySession) MustBeSuperuser(function string) error {
	actor, err := q.session.access.Actor()
	if err == nil && !actor.Super() {
		return pgerror.Newf(pgerrcode.InsufficientPrivilege, "permission denied for function %s", function)
	}
	return err
}

// StreamOptions is pgcatalog.SessionStreams'.
func (q *querySession) StreamOptions(stream query.OID) []string {
	now := q.session.knownCatalog()
	if d, ok := streamOfOID(now, stream); ok {
		return definition.RelOptions(now, d)
	}
	return nil
}

// TempTotals is pgcatalog.SessionStreams'.
func (q *querySession) TempTotals() (files, bytes int64) { return q.session.temp.Totals() }

// ScanCounts is pgcatalog.SessionStreams'.
func (q *querySession) ScanCounts() *pgcatalog.ScanCounts { return &q.session.node.scans }

// streamOfOID finds the stream that has an OID, or whose index has it.
func streamOfOID(now *state.Snapshot, oid query.OID) (state.Desc, bool) {
	if id, ok := pgcatalog.CreatedIndexID(oid); ok {
		return now.StreamOfIndexID(state.IndexID(id))
	}
	return now.StreamByOID(uint32(pgcatalog.StreamOID(oid)))
}
