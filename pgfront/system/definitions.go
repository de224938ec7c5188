package system

import (
	"context"

	"github.com/walle-log/walle/pgfront/definition"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

var definitionsDesc = relation.SystemDesc("definitions", firstOID+60,
	bigint("step"), text("kind"), text("stream"), text("consumer"), text("statement"), column("permitted", datum.BoolOID))

// listDefinitions lists walle.definitions, the statements that recreate the catalog's objects. It never falls back to a
// stale catalog, because a user who ran the stale statements would undo later changes.
func (w *schema) listDefinitions(ctx context.Context) (rows [][]query.Value, err error) {
	snapshot, err := w.session.FreshCatalog(ctx)
	if err != nil {
		return nil, err
	}
	actor, err := w.session.Actor()
	if err != nil {
		return nil, err
	}
	for i, s := range definition.Dump(snapshot, actor, w.session.Sees) {
		rows = append(rows, []query.Value{
			number(i + 1), datum.String(s.Kind), textOrNull(s.Stream), textOrNull(s.Consumer), datum.String(s.Text),
			datum.Bool(!s.Foreign)})
	}
	return rows, nil
}
