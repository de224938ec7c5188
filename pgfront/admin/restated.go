package admin

import (
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// A program applies its file of definitions at every start, and must be able to start in a region that is cut off from
// the catalog. The members of its independent streams can confirm their own definitions. But the file also states
// owners, grants and other streams, which only the catalog can confirm.
//
// So in such a region, a statement of the kind that walle schema prints succeeds if it only restates what this node's
// catalog already has. The client gets a warning, because the catalog may have changed on the other side of the
// network partition.

// isCutOff reports whether this node cannot reach a majority of the catalog's replicas, but can reach a majority of
// some independent stream.
func isCutOff(s Session) bool {
	snapshot := s.Cluster().Catalog.Snapshot()
	if snapshot.System().Majority(s.Cluster().Alive) {
		return false
	}
	for d := range snapshot.Streams() {
		if worksHere(s, d.Ref()) {
			return true
		}
	}
	return false
}

// worksHere reports whether this node is connected to enough members to confirm a name without the catalog.
func worksHere(s Session, name state.Ref) bool {
	logs, independent := s.Cluster().Catalog.Snapshot().Witnesses(name)
	return independent && !slices.ContainsFunc(logs, func(d state.Desc) bool { return !d.Config.Majority(s.Cluster().Alive) })
}

func warnUnconfirmed(s Session) {
	s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "the statement changes nothing, as far as this node knows").
		WithDetail("The node is cut off from the catalog, and may have missed a change.").
		WithHint("To be sure of its effect, run the statement again once the catalog can be reached."))
}

// restatesInCutOffRegion reports whether a CREATE OR ALTER can succeed without confirmation, because this node is cut
// off and already has that definition. If so, it warns the client.
func (c *creation) restatesInCutOffRegion(ctx context.Context) bool {
	s := c.session
	if !isCutOff(s) || worksHere(s, c.name()) {
		return false
	}
	snapshot := s.Cluster().Catalog.Snapshot()
	d, exists := snapshot.Find(c.name())
	_, pending := snapshot.PendingChange(d.ID)
	if !exists || pending || c.checkSame(d) != nil || len(c.compare(ctx, d, false)) > 0 {
		return false
	}
	warnUnconfirmed(s)
	return true
}

// MayRestate reports whether a CREATE OR ALTER CONSUMER may take its stream from the catalog that this node knows.
func MayRestate(s Session, stmt *sql.CreateConsumer) bool {
	return stmt.OrAlter && isCutOff(s) && !worksHere(s, state.Ref{Name: stmt.Consumer, Consumer: true})
}

// restatesIndex reports whether a node that is cut off knows the index of a CREATE INDEX IF NOT EXISTS.
func restatesIndex(s Session, stmt *sql.CreateIndex) bool {
	if !stmt.IfNotExists || !isCutOff(s) {
		return false
	}
	stream, err := s.StreamName(stmt, stmt.Stream)
	d, exists := s.Cluster().Catalog.Snapshot().StreamOfIndex(stmt.Name)
	return err == nil && exists && d.Name == stream && s.MustOwn(d) == nil
}

// statedRights is a statement about owners or grants.
type statedRights struct {
	roles []sql.Role // the roles that the statement names
	takes bool       // the statement may remove rights; see changeRights
	// revokes is true for a kind of REVOKE that walle schema never prints. Such a statement must not appear to succeed
	// while a grant may still exist.
	revokes bool
}

// change is changeRights for a statement that may only restate existing rights.
func (r statedRights) change(ctx context.Context, s Session, edit func(*rights.Edit) error) error {
	restates := !r.revokes && changesNothing(s, edit)
	if restates && isCutOff(s) {
		warnUnconfirmed(s)
		return nil
	}
	return changeRights(ctx, s, r.takes && !restates, func(e *rights.Edit) error {
		provideRoles(s, e, r.roles)
		return edit(e)
	})
}

func changesNothing(s Session, edit func(*rights.Edit) error) bool {
	e, err := s.Snapshot().EditRights(s.Role())
	if err != nil {
		return false
	}
	e.SessionUser = s.SessionUser()
	if edit(e) != nil || len(e.Notices) > 0 {
		return false
	}
	_, changed := e.Change()
	return !changed
}

func statedOwner(to sql.Role) statedRights { return statedRights{roles: []sql.Role{to}, takes: true} }

func statedGrant(s Session, stmt *sql.Grant) statedRights {
	return statedRights{roles: stmt.To, takes: stmt.Revoke, revokes: stmt.Revoke && !revokesInitialRight(s, stmt)}
}

// revokesInitialRight reports whether a REVOKE takes a right either from the owner of a single object, or from PUBLIC
// on the schema or the database.
func revokesInitialRight(s Session, stmt *sql.Grant) bool {
	snapshot := s.Cluster().Catalog.Snapshot()
	known := snapshot.Rights()
	var owner rights.OID
	switch {
	case len(stmt.To) != 1:
		return false
	case stmt.On == sql.GrantSchemas:
		owner = known.Schema.Owner
	case stmt.On == sql.GrantDatabases:
		owner = known.Database.Owner
	case len(stmt.Streams) == 1:
		d, _ := snapshot.Stream(stmt.Streams[0].Name)
		owner = d.Access.Owner
	}
	if from, exists := known.ByName(stmt.To[0].Name); exists {
		return from.OID == owner
	}
	return stmt.To[0].Name == "public" && stmt.On != sql.GrantStreams
}
