package session

import (
	"context"
	"regexp"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/rowrule"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// pg_dump lists all tables, selects some, and then locks those that it will dump. In PostgreSQL, the lock fails for a
// table that the role may not read, so a dump cannot silently omit it. In WALLE the role cannot even see such a
// stream. The list must not name the stream either, because any client can pose as pg_dump.
//
// Instead, one placeholder table in the list stands for all hidden streams. A dump fails unless it excludes that
// table, with -T or by naming other tables with -t.

const (
	hiddenTable = "walle_hidden_streams"
	hiddenOID   = state.FirstOID - 1
)

// hiddenStreams stands for the streams that a pg_dump session may not see.
type hiddenStreams struct{ *Resolver }

// exist reports whether the session belongs to pg_dump, and some stream is hidden from the session's role.
func (h hiddenStreams) exist() bool {
	if !pgcatalog.IsDump(h.session.view) || h.session.access.SeesAll() {
		return false
	}
	for d := range h.Now().Streams() {
		if !h.session.access.Sees(&d) {
			return true
		}
	}
	return false
}

// addTo adds the placeholder table to a list of relations, if any streams are hidden.
func (h hiddenStreams) addTo(list []relation.Relation) []relation.Relation {
	if !h.exist() {
		return list
	}
	refuse := func(context.Context) ([][]query.Value, error) { return nil, h.errDenied() }
	return append(list, relation.TableFunc(rowrule.Describe(hiddenTable, hiddenOID, nil), refuse))
}

// CheckDumpLock returns an error if a dump includes the hidden streams.
func (r *Resolver) CheckDumpLock(table string) error {
	if h := (hiddenStreams{r}); table == hiddenTable && h.exist() {
		return h.errDenied().WithHint("Dump as a member of pg_read_all_data. To leave them out, add -T %s.", hiddenTable)
	}
	return nil
}

// patternQuery is a substring that identifies the query with which pg_dump expands a -t or -T pattern.
const patternQuery = "(array['r', 'S', 'v', 'm', 'f', 'p'])"

// patternName finds the regular expression for the table's name in that query.
var patternName = regexp.MustCompile(`c\.relname OPERATOR\(pg_catalog\.~\) +E?'\^\((.*)\)\$'`)

// CheckDumpPattern returns an error if a query expands a pattern that may match a hidden stream. The result must not
// depend on whether the pattern really matches, or a role could guess names letter by letter.
func (r *Resolver) CheckDumpPattern(text string) error {
	if !strings.Contains(text, patternQuery) {
		return nil
	}
	h := hiddenStreams{r}
	h.refreshList()
	if !h.exist() {
		return nil
	}
	if m := patternName.FindStringSubmatch(text); m != nil && h.isVisible(strings.NewReplacer(`\`, "", "''", "'").Replace(m[1])) {
		return nil
	}
	return h.errDenied().WithHint("Dump as a member of pg_read_all_data, or give -t and -T only the exact names of "+
		"tables that the role can see. -T %s leaves the other streams out.", hiddenTable)
}

// isVisible reports whether the session's list has a table or a sequence of that name.
func (h hiddenStreams) isVisible(name string) bool {
	for _, d := range h.Now().WithSequence(name) {
		if h.session.access.Sees(&d) {
			return true
		}
	}
	d, exists := h.Now().Stream(name)
	return name == hiddenTable || exists && h.session.access.Sees(&d)
}

func (h hiddenStreams) errDenied() *pgerror.Error {
	return pgerror.Newf(pgerrcode.InsufficientPrivilege, "permission denied for some tables of the dump").
		WithDetail("There are streams on which role \"%s\" has no privilege, and whose names it may not see.",
			h.session.view.User())
}
