package admin

import (
	"context"
	"errors"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/commit"
	"github.com/walle-log/walle/query/pgerror"
)

// Run runs a statement that changes the catalog. If the statement meets a table that another transaction is
// committing, Run waits for that commit, and then runs the statement again from its beginning. So the statement checks
// names and privileges after the wait, as in PostgreSQL.
//
// Run discards the notices of a refused run, and its changes of the transaction's draft. It cannot undo a change of the
// catalog itself: see dropEach.
func Run(ctx context.Context, s Session, statement func(Session) error) error {
	draft := s.Draft()
	var before commit.Savepoint
	if draft != nil {
		before = draft.Savepoint()
	}
	return s.Cluster().Catalog.Preparations.RetryMarked(ctx, s.WaitForLease, func() error {
		held := &heldNotices{Session: s}
		err := statement(held)
		if !errors.As(err, new(*state.MarkedError)) {
			held.send()
		} else if draft != nil { // DROP TABLE a, b may have dropped a
			draft.RollbackTo(before)
		}
		return err
	})
}

// heldNotices wraps a session, and keeps a statement's notices until it is known that the statement does not run again.
type heldNotices struct {
	Session
	notices []heldNotice
}

type heldNotice struct {
	severity string
	text     *pgerror.Error
}

func (h *heldNotices) Notice(severity string, e *pgerror.Error) {
	h.notices = append(h.notices, heldNotice{severity, e})
}

func (h *heldNotices) send() {
	for _, n := range h.notices {
		h.Session.Notice(n.severity, n.text)
	}
}
