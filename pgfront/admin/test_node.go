package admin

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// A program's tests apply the production definitions to a single empty node. That node has no archive, and none of
// the roles, nodes and regions that the definitions name. If it was started with --for-tests, it adapts the
// statements so that they succeed. On other nodes, the functions in this file do nothing.

// fitToTestNode returns the options of a CREATE, leaving out the options that the cluster is too small to satisfy.
func fitToTestNode(s Session, stmt sql.Statement, options []sql.Option) []sql.Option {
	if !s.Cluster().ForTests {
		return options
	}
	snapshot := s.Cluster().Catalog.Snapshot()
	return slices.DeleteFunc(slices.Clone(options), func(opt sql.Option) bool {
		var req state.CreateRequest
		if ReadCreateOption(&req, stmt, opt) != nil || canProvide(snapshot, req) {
			return false
		}
		s.Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion, "option \"%s\" is ignored on this test node", opt.Name))
		return true
	})
}

func canProvide(snapshot *state.Snapshot, req state.CreateRequest) bool {
	nodes := snapshot.Nodes()
	for _, n := range nodes {
		req.Members = slices.DeleteFunc(req.Members, func(name string) bool { return name == n.Name })
		req.Regions = slices.DeleteFunc(req.Regions, func(region string) bool { return region == n.Region })
	}
	lacksArchive := hasLimit(req.Local) && snapshot.Archive().Current == 0
	return len(req.Members) == 0 && len(req.Regions) == 0 && req.Replicas <= len(nodes) && !lacksArchive
}

// provideRoles creates the roles that a statement names, and that do not exist.
func provideRoles(s Session, e *rights.Edit, roles []sql.Role) {
	if !s.Cluster().ForTests {
		return
	}
	for _, name := range roleNames(e, roles) {
		_ = e.CreateRole(name, rights.RoleOptions{Set: rights.Login}) // the statement reports a role that is still missing
	}
}
