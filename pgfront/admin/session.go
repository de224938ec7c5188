package admin

import (
	"context"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/commit"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/keycheck"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// Session is the session that runs a statement.
type Session interface {
	commit.Session

	Cluster() *cluster.View
	// Draft takes the statement's changes until its transaction commits. It returns nil if the changes take effect at
	// once.
	Draft() *commit.Draft
	// Statements makes changes in the Draft, or else in the catalog.
	Statements() *catalog.Statements
	// Snapshot is the catalog that this node knows, with the Draft.
	Snapshot() *state.Snapshot
	// Notice sends a "NOTICE" or a "WARNING", if the client wants it.
	Notice(severity string, e *pgerror.Error)
	// NewRows returns the rows that the transaction has for a table that it has created.
	NewRows(replication.StreamID) [][]byte

	// User and Database are the names with which the client has connected.
	User() string
	Database() string
	// Service is the setting by which the client says that it is part of a service, or "".
	Service() string
	// Role is the role in whose name the session acts, and SessionUser is the role that it would have without SET ROLE.
	Role() rights.OID
	SessionUser() rights.OID
	// SignedIn is the role that has logged in. Unlike SessionUser, no statement can change it.
	SignedIn() rights.OID

	// StreamName checks that a name is in the schema of streams, and returns its last part.
	StreamName(sql.Statement, sql.Name) (string, error)
	// NewStreamName is StreamName for a stream that the statement creates.
	NewStreamName(sql.Statement, sql.Name) (string, error)
	// FindStream looks a stream up in a fresh catalog. The role must be allowed to see the stream, and must have any
	// privileges that the caller asks for.
	FindStream(ctx context.Context, stmt sql.Statement, name sql.Name, needs rights.Privileges) (state.Desc, error)
	// Sees reports whether the role may know of a stream or a consumer.
	Sees(*state.Desc) bool
	// MustOwn returns an error unless the role may alter and drop a stream or a consumer.
	MustOwn(state.Desc) error
	// MayCreate returns the owner of a new stream, or an error if the role may not create one.
	MayCreate() (owner rights.OID, err error)
	// WillDrop announces that the session is about to drop a stream, so that the end of its own claim is not reported
	// as a loss.
	WillDrop(state.Ref)

	// Codec reads values as the session's settings say.
	Codec() *query.Codec
	// Planner returns a new planner, for the types and expressions of a statement.
	Planner() *query.Planner
	// NewKeyCheck returns a new check for duplicate keys, after waiting for its memory. The returned function frees the
	// memory and the check's temporary file.
	NewKeyCheck(context.Context) (_ *keycheck.Check, end func(), err error)
	// RoleDefault checks a setting for ALTER ROLE … SET, and returns it as the catalog stores it.
	RoleDefault(*sql.Set) (string, error)
	// MayResetDefault returns an error unless the session may remove a parameter from a role.
	MayResetDefault(name string) error
}
