package consume

import (
	"context"
	"errors"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

var (
	receiptVerbs = map[string]dispatch.Verb{
		"ACK CONSUMER": dispatch.Ack, "RETRY CONSUMER": dispatch.Retry, "RENEW CONSUMER": dispatch.Renew,
		"POSTPONE CONSUMER": dispatch.Postpone, "PARK CONSUMER": dispatch.Park,
	}
	// lateFields describe the result row for a receipt that had no effect.
	lateFields = []query.Field{statement.Field("receipt", datum.TextOID), statement.Field("entry_id", datum.Int8OID), statement.Field("reason", datum.TextOID)}
)

// PlanReceipts plans the statements with RECEIPTS.
func PlanReceipts(s *session.Session, stmt *sql.Receipts, types []query.OID, r *session.Resolver) (statement.Plan, error) {
	clauses := []statement.Clause{statement.NewClause("RECEIPTS", datum.TextArrayOID, stmt.Receipts),
		statement.NewClause("AFTER", datum.IntervalOID, stmt.After), statement.NewClause("ERROR", datum.TextOID, stmt.Error)}
	return statement.PlanClauses(s.Env(r, types), clauses, lateFields, func(ctx context.Context, v []query.Value) (*session.Result, error) {
		t, err := findTarget(ctx, s, stmt.Consumer)
		if err != nil {
			return nil, err
		}
		what := dispatch.Settlement{Verb: receiptVerbs[stmt.Tag()]}
		if what.Receipts, err = parseReceipts(t.Log, v[0]); err != nil {
			return nil, err
		}
		if what.Delay, err = statement.DurationOf("AFTER", v[1], queue.GrowingDelay); err != nil {
			return nil, err
		}
		if !v[2].IsNull() {
			what.Error = v[2].Str()
		}
		verdicts, err := settleReceipts(ctx, s, t, what)
		if err != nil {
			return nil, failure.Ended(ctx, err)
		}
		return &session.Result{Rows: lateReceipts(s, t.Log, what.Receipts, verdicts), Tag: stmt.Tag()}, nil
	})
}

// elementsOf returns the elements of the array in a clause.
func elementsOf(name string, array query.Value) ([]query.Value, error) {
	if array.IsNull() || len(array.Array().Elems) > batchMax {
		return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "%s needs an array of at most %d elements", name, batchMax)
	}
	for _, e := range array.Array().Elems {
		if e.IsNull() {
			return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "%s must not contain nulls", name)
		}
	}
	return array.Array().Elems, nil
}

func parseReceipts(log state.Desc, array query.Value) ([]dispatch.Receipt, error) {
	texts, err := elementsOf("RECEIPTS", array)
	receipts := make([]dispatch.Receipt, len(texts))
	for i, text := range texts {
		var ok bool
		if receipts[i], ok = dispatch.ParseReceipt(log.ID, text.Str()); !ok {
			return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "\"%s\" is not a receipt of consumer \"%s\"",
				queue.Clip(text.Str(), 64), log.Name).
				WithDetail("It has been changed, or is from another consumer, perhaps an earlier one of this name.").
				WithHint("No receipt of this statement has counted. Pass the column receipt of RECEIVE as it is.")
		}
	}
	return receipts, err
}

func settleReceipts(ctx context.Context, s *session.Session, t dispatch.Target, what dispatch.Settlement) ([]queue.Verdict, error) {
	if t.Log.HasWorkers() {
		var end func()
		t.Pause, end = s.BeginCall(t.Log.ID)
		defer end()
		return s.Cluster().Dispatch.Settle(ctx, t, what)
	}
	if what.Verb != dispatch.Ack && what.Verb != dispatch.Renew {
		return nil, errOneReader(t.Log)
	}
	c, err := s.Claims().Find(ctx, t.Log)
	if err != nil {
		return nil, err
	}
	verdicts := dispatch.Judge(c.Reader(), what.Receipts)
	if what.Verb == dispatch.Renew || len(what.Receipts) == 0 {
		return verdicts, s.RenewClaim(ctx, c)
	}
	position, err := dispatch.PositionAfter(c.Reader(), what.Receipts)
	if err != nil {
		return nil, err
	}
	return verdicts, s.Acknowledge(ctx, c, position)
}

// lateReceipts returns a row for each receipt that had no effect. It also sends a warning, since many programs ignore
// the rows.
func lateReceipts(s *session.Session, log state.Desc, receipts []dispatch.Receipt, verdicts []queue.Verdict) *session.RowList {
	late, unfinished := &session.RowList{}, 0
	for i, verdict := range verdicts {
		if verdict == queue.Counts {
			continue
		}
		r := receipts[i]
		late.Rows = append(late.Rows, []query.Value{datum.String(r.Text(log.ID)), session.Number(r.Entry), datum.String(verdict.String())})
		if verdict != queue.Done && verdict != queue.Cancelled {
			unfinished++
		}
	}
	if unfinished > 0 {
		s.Out().Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "%d of %d receipts came too late for consumer \"%s\"",
			unfinished, len(receipts), log.Name).
			WithHint("The result lists them. For more time, receive fewer entries, use RENEW, or raise the consumer's timeout."))
	}
	return late
}

// controlVerbs has two verbs for each form of sql.Control: one for a statement with a list of entries, and one for a
// statement without a list.
var controlVerbs = map[string]struct{ some, all dispatch.Verb }{
	"RETRY CONSUMER PARKED":  {dispatch.Unpark, dispatch.UnparkAll},
	"RETRY CONSUMER DELAYED": {dispatch.Hasten, dispatch.HastenAll},
	"SKIP CONSUMER PARKED":   {dispatch.Skip, dispatch.SkipAll},
	"SKIP CONSUMER ENTRIES":  {some: dispatch.Cancel},
	"SKIP CONSUMER TRIMMED":  {all: dispatch.SkipTrimmed},
}

// PlanControl plans RETRY and SKIP CONSUMER without receipts.
func PlanControl(s *session.Session, stmt *sql.Control, types []query.OID, r *session.Resolver) (statement.Plan, error) {
	clauses := []statement.Clause{statement.NewClause(stmt.Which, datum.ArrayType(datum.Int8OID), stmt.Entries)}
	fields := []query.Field{statement.Field("entry_id", datum.Int8OID)}
	return statement.PlanClauses(s.Env(r, types), clauses, fields, func(ctx context.Context, v []query.Value) (*session.Result, error) {
		t, err := findTarget(ctx, s, stmt.Consumer)
		if err != nil {
			return nil, err
		}
		if !t.Log.HasWorkers() {
			return nil, errOneReader(t.Log)
		}
		if err := s.Access().MustOwn(t.Log); err != nil {
			return nil, err
		}
		verb, ids, err := readControl(stmt, v[0])
		if err != nil {
			return nil, err
		}
		effect, err := s.Cluster().Dispatch.Control(ctx, t, verb, ids)
		if errors.Is(err, dispatch.ErrTooManyCancelled) {
			return nil, pgerror.Newf(pgerrcode.ProgramLimitExceeded, "consumer \"%s\" has too many cancelled entries", t.Log.Name).
				WithDetail("Each counts until it would have been delivered. This statement has cancelled none.").
				WithHint("Let the workers acknowledge the entries that are no longer wanted.")
		}
		if warning := explainUnchanged(t.Log, verb, len(ids), effect); err == nil && warning != nil {
			s.Out().Notice("WARNING", warning)
		}
		rows := make([][]query.Value, len(effect.Changed))
		for i, id := range effect.Changed {
			rows[i] = []query.Value{session.Number(id)}
		}
		return session.RowResult(stmt.Tag(), rows...), failure.Ended(ctx, err)
	})
}

// explainUnchanged returns a warning if a statement may have left entries unchanged, and otherwise nil. The parameter
// listed is how many entries the statement named.
func explainUnchanged(log state.Desc, verb dispatch.Verb, listed int, effect dispatch.Effect) *pgerror.Error {
	fellShort := verb == dispatch.Hasten && len(effect.Changed) < listed || verb == dispatch.HastenAll && len(effect.Changed) == 0
	switch {
	case effect.Trimmed:
		return warningTrimmed(log.Name)
	case fellShort && log.Consumer.Workers.Due != 0:
		return pgerror.Newf(pgerrcode.Warning, "scheduled entries of consumer \"%s\" keep their due times", log.Name).
			WithDetail("Only entries that have failed or were postponed can run early.").
			WithHint("To run a scheduled entry now, cancel it with SKIP CONSUMER … ENTRIES, and append it again without a due time.")
	}
	return nil
}

func readControl(stmt *sql.Control, array query.Value) (_ dispatch.Verb, ids []replication.EntryID, err error) {
	verbs := controlVerbs[stmt.Tag()+" "+stmt.Which]
	if stmt.Running {
		verbs.some = dispatch.CancelRunning
	}
	if stmt.Entries == nil {
		return verbs.all, nil, nil
	}
	elements, err := elementsOf(stmt.Which, array)
	for _, e := range elements {
		ids = append(ids, replication.EntryID(e.Int()))
	}
	return verbs.some, ids, err
}

func errOneReader(log state.Desc) error {
	return pgerror.Newf(pgerrcode.WrongObjectType, "consumer \"%s\" has one reader, and neither retries nor parks entries", log.Name).
		WithHint("RECEIVE returns an entry until it is acknowledged. For retries, create a consumer with readers = 'any'.")
}
