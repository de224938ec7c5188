package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// judge asks PostgreSQL for the right answer to each step of an interleaving.
//
// PostgreSQL cannot simply run the same steps, because it makes an INSERT wait for a key that another transaction has
// not committed yet. So the judge rebuilds the situation for each step: the rows in the transaction's snapshot, the
// rows that others have committed since, and the transaction's own rows. Then PostgreSQL runs the step, and must give
// the same answer as WALLE. A snapshot begins with the first read, as if the transaction had begun then.
//
// Instead of giving that answer, WALLE may refuse a step if another session has committed rows during the transaction.
// A SERIALIZABLE transaction that commits rows must also get the same answers when it runs alone at the moment of its
// commit.
type judge struct {
	name        string // the name of the stream and of the table
	shape       shape
	own, others *pgconn.PgConn // connections to PostgreSQL: for the transaction, and for the commits of all others
	err         error          // an error of the connections, or of rebuilding a situation

	committed []string // rows, in their order
	refusals  int
}

// transaction is what the judge knows about an open transaction block.
type transaction struct {
	began    int  // how many rows were committed when it began
	snapshot int  // how many of them it sees
	fixed    bool // the field snapshot does not change any more
	failed   bool
	rows     []string // the rows that it has inserted
	saved    int      // how many of them its savepoint keeps
	history  []answered
}

type answered struct {
	sql string
	got outcome
}

// check returns an error unless the given outcome is a valid answer to the next step of t.
func (j *judge) check(ctx context.Context, t *transaction, s step, got outcome) error {
	switch {
	case s.verb == verbBatch:
		j.fill(ctx, j.committed)
		j.committed = append(j.committed, got.inserted...)
		return expect(got, j.send(ctx, j.own, s.sql))
	case s.verb == verbBegin:
		*t = transaction{began: len(j.committed)}
	case s.verb == verbRollbackTo:
		t.rows, t.failed = t.rows[:t.saved], false
	case s.verb == verbRollback, s.verb == verbCommit && t.failed:
		return expect(got, outcome{results: "ROLLBACK [] "})
	case t.failed:
		return expect(got, outcome{code: "25P02"})
	case s.verb == verbSavepoint:
		t.saved = len(t.rows)
	case s.verb == verbStatement:
		return j.checkStatement(ctx, t, s, got)
	case s.verb == verbCommit:
		return j.checkCommit(ctx, t, s, got)
	}
	t.history = append(t.history, answered{s.sql, got})
	return expect(outcome{code: got.code}, outcome{})
}

func (j *judge) checkStatement(ctx context.Context, t *transaction, s step, got outcome) error {
	if !t.fixed {
		t.snapshot, t.fixed = len(j.committed), s.reads && s.level != readCommitted
	}
	j.fill(ctx, j.committed[:t.snapshot])
	j.must(ctx, j.own, "begin isolation level repeatable read; select 1")
	// If the transaction has lost a race for a key, the error may wait until the commit. But a read must not show the
	// key twice.
	want := j.send(ctx, j.own, j.shape.insert(t.rows, !s.reads))
	if want.code == "" {
		j.must(ctx, j.others, j.shape.insert(withoutKeys(j.committed[t.snapshot:], t.rows), false))
		want = j.send(ctx, j.own, s.sql)
	} else if strings.Contains(s.sql, "where k =") { // the read may look for a key other than the conflicting one
		j.must(ctx, j.own, "rollback; begin; "+j.shape.insert(t.rows, true))
		want = j.send(ctx, j.own, s.sql)
	}
	j.must(ctx, j.own, "rollback")
	wrong := expect(got, want)
	if wrong != nil && j.mayRefuse(t, s, got) {
		wrong = nil
	}
	t.rows, t.failed = append(t.rows, got.inserted...), got.code != ""
	if !t.failed {
		t.history = append(t.history, answered{s.sql, got})
	}
	return wrong
}

func (j *judge) checkCommit(ctx context.Context, t *transaction, s step, got outcome) error {
	if j.mayRefuse(t, s, got) {
		return nil
	}
	if s.level == serializable && len(t.rows) > 0 {
		j.fill(ctx, j.committed)
		defer j.must(ctx, j.own, "rollback")
		for _, a := range t.history {
			if err := expect(a.got, j.send(ctx, j.own, a.sql)); err != nil {
				return fmt.Errorf("in a serial order, %s: %w", a.sql, err)
			}
		}
	}
	j.committed = append(j.committed, t.rows...) // the next call of fill detects any duplicate keys
	return expect(got, outcome{results: "COMMIT [] "})
}

// mayRefuse reports whether the given outcome is a refusal that another session's commit justifies. It counts such
// refusals.
func (j *judge) mayRefuse(t *transaction, s step, got outcome) bool {
	concurrent := j.committed[t.began:]
	lostKey := j.shape.onConflict != "" && len(withoutKeys(concurrent, t.rows)) < len(concurrent)
	outdated := t.fixed && t.snapshot < len(j.committed) && s.verb == verbCommit && s.level == serializable
	ok := (got.code == "23505" && lostKey) || (got.code == "40001" && (lostKey || outdated))
	if ok {
		j.refusals++
	}
	return ok
}

// withoutKeys returns the rows of the first list whose keys do not occur in the second list.
func withoutKeys(rows, taken []string) []string {
	return slices.DeleteFunc(slices.Clone(rows), func(row string) bool {
		key, _, _ := strings.Cut(row, " ")
		return slices.ContainsFunc(taken, func(other string) bool { return strings.HasPrefix(other, key) })
	})
}

// fill gives the table exactly these rows.
func (j *judge) fill(ctx context.Context, rows []string) {
	j.must(ctx, j.others, "delete from RELATION; "+j.shape.insert(rows, false))
}

func expect(got, want outcome) error {
	if got.String() != want.String() {
		return fmt.Errorf("the answer is %q, and PostgreSQL's is %q", got, want)
	}
	return nil
}
