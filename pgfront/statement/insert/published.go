package insert

import (
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
)

// checkPublishedVersion returns an error if the client of an INSERT is wrong about what the table's column "version" is: a
// declared column, or the version of a key. See session/table_view.go.
//
// A publisher remembers a table's definition across sessions, so only the statement can show which meaning the publisher
// assumes. A publisher sets shared_stream_id, and asks for the entry's ids with RETURNING. The RETURNING list includes
// version if and only if the publisher assumes that the table has a key.
func checkPublishedVersion(s *session.Session, desc state.Desc, stmt sql.Statement) error {
	insert, ok := stmt.(*sql.Insert)
	if !ok || insert.Returning == nil || !session.VersionMayChange(s, desc.Schema) || s.Settings().Get("shared_stream_id") == "" {
		return nil
	}
	var returned []string
	for _, target := range insert.Returning.Targets {
		returned = append(returned, columnName(target.GetResTarget().GetVal().GetColumnRef()))
	}
	isReceipt := returned[0] == "entry_id" && !slices.ContainsFunc(returned, func(name string) bool { return !slices.Contains(session.IDColumns, name) })
	givesVersion := slices.ContainsFunc(insert.Columns, func(c sql.Column) bool { return c.Name == state.VersionColumn })
	meansDeclared := !slices.Contains(returned, state.VersionColumn)
	if isReceipt && givesVersion && meansDeclared != desc.Schema.DeclaresVersion() {
		return session.ErrVersionChanged(desc.Name)
	}
	return nil
}
