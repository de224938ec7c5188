package session

import (
	"context"
	"encoding/json"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/verify"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// backupCatalogDesc is walle.backup_catalog: one row with a state.Dump and its RemovedRetentions, as JSON. It serves the
// command walle backup, and like walle.restore it is not listed among the relations of the schema.
var backupCatalogDesc = &relation.Desc{
	Schema: SchemaWalle, Name: "backup_catalog", Kind: relation.KindView,
	Columns: []relation.Column{{Name: "dump", Type: datum.TextOID}, {Name: "removed_retentions", Type: datum.TextOID}},
	EntryID: -1, AppendedAt: -1,
}

// dumpCatalog lists walle.backup_catalog. It always requires a fresh catalog, whatever read_consistency says, because
// a backup would treat the streams missing from an old catalog as dropped. The dump contains password verifiers, so
// only the roles that may read pg_authid may read it.
func (s *Session) dumpCatalog(ctx context.Context) ([][]query.Value, error) {
	began := s.node.cfg.Engine.TimeOfDay(time.Now())
	snapshot, err := s.node.freshCatalog(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.mustReadAll(snapshot, backupCatalogDesc); err != nil {
		return nil, err
	}
	dump, err := json.Marshal(snapshot.Dump(began))
	if err != nil {
		return nil, err
	}
	removed, err := json.Marshal(snapshot.RemovedRetentions())
	return [][]query.Value{{datum.String(string(dump)), datum.String(string(removed))}}, err
}

// mustReadAll returns an error for a view unless the session's role may read all data.
func (s *Session) mustReadAll(snapshot *state.Snapshot, view *relation.Desc) error {
	if a, ok := snapshot.Rights().Actor(s.access.Role()); ok && a.Has(rights.PgReadAllData) {
		return nil
	}
	return &pgerror.Error{Code: pgerrcode.InsufficientPrivilege,
		Message: "permission denied for view " + view.Name,
		Hint:    "Only superusers and members of pg_read_all_data may read it."}
}

// verifyNode lists walle.verify_node.
func (s *Session) verifyNode(ctx context.Context) ([][]query.Value, error) {
	cfg := &s.node.cfg
	if err := s.mustReadAll(cfg.Catalog.Snapshot(), verify.NodeDesc); err != nil {
		return nil, err
	}
	return verify.Node(ctx, cfg.Catalog, cfg.Engine)
}
