package pgfront

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/index"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/query/pgerror"
)

// openIndexes has the node build its indexes. They take their turns in the name of no role.
func openIndexes(s *Server) *index.Registry {
	c := &s.cfg
	r := index.NewRegistry(index.Config{Catalog: c.Catalog, Keys: c.Keys, Peers: c.Peers, Memory: s.memory, Node: c.Node,
		Turns: s.turns, Usage: s.cluster.Usage.Local, Release: c.Version, Describe: streamDesc, SetHeader: reading.SetHeader})
	if c.Keys != nil {
		c.Keys.Define(r.DueDefinitions)
	}
	return r
}

// restorableIndexes returns those indexes of a backup that the restored stream can have, and warns of the others. The
// entries matter more than an index, so none fails a restore.
func restorableIndexes(ctx context.Context, s *session, schema *state.Schema, saved state.Indexes) (list state.Indexes) {
	for parts := range saved.Grouped() {
		if !parts.Fit(schema) { // at the time to which the stream is restored
			continue
		}
		if err := s.server.cluster.Indexes.Check(ctx, schema, parts); err != nil {
			s.out.notice("WARNING", pgerror.Newf(pgerrcode.Warning, "index \"%s\" is not restored", parts[0].Name).
				WithDetail("%v", err).WithHint("Create it again with CREATE INDEX."))
			continue
		}
		list = append(list, parts...)
	}
	return list
}
