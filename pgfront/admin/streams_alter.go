package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// AlterStream runs ALTER STREAM.
func AlterStream(ctx context.Context, s Session, stmt *sql.AlterStream) error {
	name, err := s.StreamName(stmt, stmt.Stream)
	if err != nil {
		return skipMissingRelation(s, stmt.IfExists, stmt.Stream.Name, err)
	}
	s = limitedFor(s, stmt)
	switch action := stmt.Action.(type) {
	case sql.CancelMove:
		_, err = s.Cluster().Catalog.Statements.CancelMove(ctx, state.Ref{Name: name}, s.MustOwn)
	case sql.RecoverStream:
		err = recoverStream(ctx, s, state.Ref{Name: name}, action.Nodes)
	case sql.AbandonEntries:
		err = abandonEntries(ctx, s, stmt, action)
	case sql.SetOwner:
		err = setOwner(ctx, s, stmt, action.To)
	case sql.AddColumns:
		err = explainReuse(ctx, s, name, addColumns(ctx, s, name, action.Columns))
	case sql.AlterColumns:
		err = explainReuse(ctx, s, name, redefineColumns(ctx, s, name, action.Actions))
	case sql.RenameStream:
		if stmt.Table {
			err = renameTable(ctx, s, name, action)
		} else {
			err = renameStream(ctx, s, name, action, false)
		}
	case sql.RenameColumn:
		err = explainReuse(ctx, s, name, renameColumn(ctx, s, name, action))
	case sql.RenameConstraint:
		err = renameConstraint(ctx, s, stmt, action)
	default:
		err = changeStream(ctx, s, name, stmt)
	}
	return skipMissingRelation(s, stmt.IfExists, name, err)
}

// skipMissingRelation returns err. But if the statement has IF EXISTS and err says that the relation does not exist,
// skipMissingRelation sends a notice instead.
func skipMissingRelation(s Session, ifExists bool, name string, err error) error {
	if !ifExists || !isNoStream(err) {
		return err
	}
	s.Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion, "relation \"%s\" does not exist, skipping", name))
	return nil
}

// isNoStream reports whether an error says that a stream does not exist.
func isNoStream(err error) bool {
	told, ok := errors.AsType[*pgerror.Error](err)
	return engine.KindOf(err) == engine.KindNoStream || ok && told.Code == pgerrcode.UndefinedTable
}

// changeStream carries out ALTER STREAM with SET or RESET.
func changeStream(ctx context.Context, s Session, name string, stmt *sql.AlterStream) error {
	action, restored, err := cutRestored(stmt)
	if err != nil {
		return err
	}
	a, err := readAlteration(state.Ref{Name: name}, stmt, action)
	if err != nil {
		return err
	}
	set, sets := stmt.Action.(sql.SetOptions)
	if !set.Force && !restored {
		if err := cmp.Or(checkKeepsState(ctx, s, name, a.Retention), checkDeclaration(ctx, s, name, a.Service)); err != nil {
			return err
		}
	}
	if !sets && a.Lease != 0 {
		if d, _, _ := s.Cluster().Catalog.Stream(ctx, name); d.Shared { // AlterStream reports a name that is not found
			a.Lease = state.LeaseShared
		}
	}
	a.Guard = s.MustOwn
	if sets {
		a.Guard = func(d state.Desc) error { return cmp.Or(s.MustOwn(d), checkSetOptions(d, a)) }
	}
	if mayAlter := a.Guard; !restored {
		a.Guard = func(d state.Desc) error { return cmp.Or(mayAlter(d), checkHistories(d, a.Options)) }
	}
	expired := findExpiry(ctx, s, name, a.Retention)
	d, err := s.Statements().AlterStream(ctx, a)
	if err == nil {
		reportOptions(ctx, s, d, a, expired)
	}
	return judgeUnheard(err)
}

// checkSetOptions returns an error if new options conflict with the other options of a stream or a consumer.
func checkSetOptions(d state.Desc, a alteration) error {
	return cmp.Or(CheckLease(a.Lease, cmp.Or(a.MaxLease, d.MaxLease)), checkRetries(a.RowRetries, d.Schema),
		checkExpiringKeys(a.ExpiringKeys, d.Schema), checkServiceRetention(d, a.Options))
}

// reportOptions tells the client what follows from the options that it has changed.
func reportOptions(ctx context.Context, s Session, d state.Desc, a alteration, expired expiry) {
	noticeLocalLimits(s, d, a.Options)
	expired.notice(s, d.Name)
	noticeUniqueKeys(s, d, a.Options)
	if a.Place != nil {
		noticeMove(ctx, s, d, *a.Place)
	}
	if a.Place != nil && d.Consumer == nil {
		noticeDependent(s, d, a.Independent)
	}
}

// noticeMove tells the client which move has begun, after a statement has changed the members of a stream.
func noticeMove(ctx context.Context, s Session, d state.Desc, to state.Placement) {
	if to.Replicas > 0 || to.Members != nil {
		noticeEven(s, cluster.Noun(d), len(d.Config.Members))
	}
	if d.Config.Old != nil {
		s.Notice("NOTICE", &pgerror.Error{Code: pgerrcode.SuccessfulCompletion,
			Message: fmt.Sprintf("the members of %s \"%s\" change in the background", cluster.Noun(d), d.Name), Hint: hintChanges})
		warnMoveWaits(ctx, s, d)
	}
	if to.Regions != nil {
		warnStayingConsumers(s, d)
	}
}

// noticeEven tells the client that an even number of replicas tolerates no more failures than the next lower odd
// number.
func noticeEven(s Session, of string, replicas int) {
	if replicas%2 == 0 {
		s.Notice("NOTICE", &pgerror.Error{
			Code:    pgerrcode.SuccessfulCompletion,
			Message: fmt.Sprintf("%d replicas tolerate no more failures than %d", replicas, replicas-1),
			Detail:  fmt.Sprintf("Appends need %d of %d replicas, or %d of %d.", replicas/2+1, replicas, replicas/2, replicas-1),
			Hint:    fmt.Sprintf("Give the %s %d or %d replicas.", of, replicas-1, replicas+1),
		})
	}
}
