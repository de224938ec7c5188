package pgcatalog

import (
	"context"
	"net"
	"time"

	"github.com/walle-log/walle/query/datum"
)

// Session is what expressions may ask of the session that runs them. It is consulted live:
// a prepared statement sees a SET that came after it was planned.
type Session interface {
	User() string        // current_user
	SessionUser() string // session_user
	Database() string
	BackendPID() int32
	// Setting returns the value of a parameter as SHOW would, or the error of SHOW.
	// Names are given in lower case, e.g. "timezone", "datestyle", "search_path".
	Setting(name string) (string, error)
	// Style returns the result of StyleOf for the current settings. Every statement calls it, so a session should
	// cache it.
	Style() datum.Style
	// Settings lists all parameters for pg_settings.
	Settings() []Setting
	// Set is set_config(name, value, local); nil stands for the default. It returns the value as SHOW prints it.
	Set(name string, value *string, local bool) (string, error)
	// TransactionTime is now(); StatementTime is statement_timestamp(); ClockTime is clock_timestamp().
	TransactionTime() time.Time
	StatementTime() time.Time
	ClockTime() time.Time
	ServerStart() time.Time
	// Unlock is pg_advisory_unlock_all().
	Unlock(context.Context) error
}

// SessionAlias may be implemented by a Session whose Database can be an alias.
type SessionAlias interface {
	// OwnDatabase returns the real name.
	OwnDatabase() string
}

// SessionAddresses may be implemented by a Session that has a connection.
type SessionAddresses interface {
	ClientAddress() net.Addr
	ServerAddress() net.Addr
}

// Setting is a row of pg_settings.
type Setting struct {
	Name, Value, Unit, Category, Description string
	Extra                                    string // extra_desc
	Context                                  string // user, postmaster, internal …
	VarType                                  string // bool, integer, real, string, enum
	Source                                   string // default, session …
	BootValue, ResetValue                    string
	Min, Max                                 string
	Enum                                     []string
}

// SessionObjects may be implemented by a Session that has cursors, prepared statements and channels, and can signal
// other sessions. The first three methods serve pg_cursors, pg_prepared_statements and pg_listening_channels().
type SessionObjects interface {
	Cursors() []Cursor
	PreparedStatements() []PreparedStatement
	Channels() []string
	// LastEntry returns the entry_id of the session's last append to the stream with the given OID, or to any stream
	// if the OID is 0.
	LastEntry(stream OID) (id int64, ok bool, err error)
	// CancelBackend cancels the current statement of a session on any node. It returns false if there is no such
	// session.
	CancelBackend(pid int32) (bool, error)
	// TerminateBackend ends such a session.
	TerminateBackend(pid int32) (bool, error)
	// ResetStatements is pg_stat_statements_reset; 0 matches any role, database or statement.
	ResetStatements(role, database OID, queryID int64) error
}

// SessionStreams may be implemented by a Session whose node has statistics and options of streams, for the catalogs.
type SessionStreams interface {
	ScanCounts() *ScanCounts
	// TempTotals returns the node's values of temp_files and temp_bytes, counted since the node started.
	TempTotals() (files, bytes int64)
	// MustBeSuperuser returns an error unless the current role is a superuser. The error names the given function.
	MustBeSuperuser(function string) error
	// StreamOptions is pg_class.reloptions; nil if the stream has none.
	StreamOptions(stream OID) []string
}

// Cursor is a row of pg_cursors.
type Cursor struct {
	Name, Statement      string
	Hold, Binary, Scroll bool
	Created              time.Time
}

// PreparedStatement is a row of pg_prepared_statements.
type PreparedStatement struct {
	Name, Statement string
	Params          []OID
	FromSQL         bool // PREPARE made it
	Prepared        time.Time
}

// SessionCounters may be implemented by a Session that can use the counters of tables. Its methods take the OID of the
// table, and check the role's privileges.
type SessionCounters interface {
	NextValue(ctx context.Context, table OID) (int64, error)
	SetValue(ctx context.Context, table OID, value int64, called bool) error
	// CounterState returns last_value and is_called, as a SELECT from a sequence does.
	CounterState(ctx context.Context, table OID) (value int64, called bool, err error)
}
