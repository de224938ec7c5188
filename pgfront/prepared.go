package pgfront

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
)

// prepared is a statement with its plan, if it has one. Parse and PREPARE make one that lasts, and each statement of a
// Query gets one for a single run, so all statements run in the same way.
//
// The plan can become outdated while the client keeps the statement. For example, another session may add a column to its
// table, perhaps on another node, where no lock of this node could hold it up. So a prepared statement also remembers what
// its plan was made from, and is planned again when that has changed: see plan_outdated.go.
type prepared struct {
	name  string
	stmt  sql.Statement
	types []query.OID // the types of the parameters, as the client gave them
	kind  *kind       // set with plan
	plan  statement.Plan
	names *session.Resolver // the resolver that plan uses
	deps  []session.Dependency
	from  state.Edition // the catalog edition with which deps were last checked
	path  string        // the search_path that plan was made with

	readClock bool // the plan has a literal such as 'today'

	made   time.Time
	source sql.Statement // the PREPARE that made it, if one did

	normalized string // see Normalized
}

// Fingerprint implements usage.Form.
func (p *prepared) Fingerprint() uint64 { return p.stmt.Fingerprint() }

// Normalized implements usage.Form. It caches its result, because the statistics ask for the text at nearly every
// execution when a node runs more distinct statements than they can hold.
func (p *prepared) Normalized() string {
	if p.normalized == "" {
		p.normalized = p.stmt.Normalized()
	}
	return p.normalized
}

// params and columns return the parameters and the columns of the plan. An empty statement has neither.
func (p *prepared) params() []query.OID {
	if p.plan == nil {
		return nil
	}
	return p.plan.Params()
}

func (p *prepared) columns() []query.Field {
	if p.plan == nil {
		return nil
	}
	return p.plan.Columns()
}

// audited returns the statement that really runs: the target of an EXECUTE, and otherwise p itself.
func (p *prepared) audited() *prepared {
	if e, ok := p.plan.(*executePlan); ok {
		return e.inner.audited()
	}
	return p
}

// audit notes the outcome of the statement in the audit trail, if it belongs there.
func (p *prepared) audit(s *conversation, err error) {
	s.Audit().Statement(p.stmt, p.kind.has(audited), p.kind.has(drafts), err)
}

// activityText returns the text that other sessions see while the statement runs. For an EXECUTE of a CLAIM it is the
// CLAIM's text, because the arguments may include the claim's secret token.
func (p *prepared) activityText() string {
	if claim, ok := p.audited().stmt.(*sql.ClaimStream); ok {
		return claim.Text()
	}
	return p.stmt.Text()
}

// statements holds the prepared statements of one session by name. The unnamed statement lasts until the next Parse.
type statements map[string]keptStatement

func (ss statements) find(name string) (*prepared, error) {
	k, ok := ss[name]
	switch {
	case ok:
		return k.planned()
	case name == "":
		return nil, &pgerror.Error{Code: pgerrcode.InvalidSQLStatementName, Message: "unnamed prepared statement does not exist"}
	}
	return nil, errNoStatement(name)
}

func errNoStatement(name string) error {
	return &pgerror.Error{Code: pgerrcode.InvalidSQLStatementName, Message: fmt.Sprintf("prepared statement \"%s\" does not exist", name)}
}

// findBytes is like find, but takes the name as bytes, to avoid copying it.
func (ss statements) findBytes(name []byte) (*prepared, error) {
	if k, ok := ss[string(name)]; ok {
		return k.planned()
	}
	return ss.find(string(name))
}

// remove forgets a statement, if there is one of that name.
func (ss statements) remove(name string) {
	if k, ok := ss[name]; ok {
		k.release()
		delete(ss, name)
	}
}

func (ss statements) removeAll() {
	for name := range ss {
		ss.remove(name)
	}
}

// checkNew makes sure that no statement has this name.
func (ss statements) checkNew(name string) error {
	if _, exists := ss[name]; !exists {
		return nil
	}
	return &pgerror.Error{Code: pgerrcode.DuplicatePreparedStatement, Message: fmt.Sprintf("prepared statement \"%s\" already exists", name)}
}

func deallocate(_ context.Context, s *conversation, stmt *sql.Deallocate) error {
	ss := s.statements
	if stmt.All {
		ss.removeAll()
		return nil
	}
	if _, exists := ss[stmt.Name]; !exists {
		return errNoStatement(stmt.Name)
	}
	ss.remove(stmt.Name)
	return nil
}

// list is what pg_prepared_statements shows: the statements that have a name.
func (ss statements) list() []pgcatalog.PreparedStatement {
	var list []pgcatalog.PreparedStatement
	for name, p := range ss {
		if name == "" {
			continue
		}
		row := pgcatalog.PreparedStatement{Name: name, Statement: p.stmt.Text(), Params: p.params(), Prepared: p.made}
		if p.source != nil {
			row.Statement, row.FromSQL = p.source.Text(), true
		}
		list = append(list, row)
	}
	slices.SortFunc(list, func(a, b pgcatalog.PreparedStatement) int { return strings.Compare(a.Name, b.Name) })
	return list
}
