package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/replication"
)

// CreateConsumer runs CREATE CONSUMER. from is the value of its FROM.
func CreateConsumer(ctx context.Context, s Session, stmt *sql.CreateConsumer, from replication.EntryID) error {
	stream, err := s.FindStream(ctx, stmt, stmt.Stream, rights.Select)
	if err != nil {
		return err
	}
	req, err := readConsumer(ctx, s, stmt, stream)
	if err != nil {
		return err
	}
	req.From = from
	if err := cmp.Or(mayCreateConsumer(s, req), checkNewConsumer(ctx, s, stmt, req)); err != nil {
		return err
	}
	if hasOption(stmt, "queue") {
		return restoreQueue(ctx, s, stmt, req)
	}
	d, created, err := createConsumer(ctx, s, req)
	switch {
	case err != nil:
	case created:
		if d.HasWorkers() && !req.Restored {
			noticeRetries(s, d)
		}
		WarnFewMembers(s, d)
		if !hasOption(stmt, "hold") {
			warnUnheld(s, d, stream.Retention)
		}
		if stmt.IfNotExists && from == consumer.End {
			warnSkipped(s, d, stream)
		}
	case d.Consumer.Stream != stream.ID: // the caller would read one stream, and acknowledge for the other
		return pgerror.Newf(pgerrcode.DuplicateObject, "consumer \"%s\" already exists, but not on stream \"%s\"",
			req.Name, stream.Name).WithHint("Consumers of all streams share one namespace. Choose another name.")
	case req.Workers != nil && !d.HasWorkers():
		return pgerror.Newf(pgerrcode.DuplicateObject, "consumer \"%s\" already exists, but has one reader", req.Name)
	case req.Workers != nil && selectsOthers(req.Workers, d.Consumer.Workers):
		return pgerror.Newf(pgerrcode.DuplicateObject, "consumer \"%s\" already exists, but with another due or WHERE", req.Name).
			WithHint("These cannot be changed. Choose another name.")
	default:
		s.Notice("NOTICE", pgerror.Newf(pgerrcode.DuplicateObject, "consumer \"%s\" already exists, skipping", req.Name))
	}
	return err
}

// createConsumer creates a consumer. With IF NOT EXISTS, a role that may not hold entries still finds one that does.
func createConsumer(ctx context.Context, s Session, req consumer.CreateRequest) (d state.Desc, created bool, err error) {
	refusal := mayHold(s, req.Stream)
	if !req.Hold || refusal == nil {
		return s.Cluster().Consumers().Create(ctx, req)
	}
	d, exists, err := s.Cluster().Catalog.Names.Find(ctx, state.Ref{Name: req.Name, Consumer: true})
	if err == nil && !(exists && req.IfNotExists) {
		err = refusal
	}
	return d, false, err
}

// readConsumer reads the options and the filter of CREATE CONSUMER.
func readConsumer(ctx context.Context, s Session, stmt *sql.CreateConsumer, stream state.Desc) (req consumer.CreateRequest, err error) {
	req.Stream, req.Name, req.IfNotExists, req.Owner = stream, stmt.Consumer, stmt.IfNotExists, s.Role()
	req.Workers, err = readWorkers(stmt, stream)
	req.Hold = hasOption(stmt, "due")
	for _, opt := range stmt.Options {
		err = cmp.Or(err, readConsumerOption(&req, stmt, opt))
	}
	switch err = cmp.Or(err, CheckLease(req.Lease, req.MaxLease)); {
	case err != nil:
	case hasOption(stmt, "due") && !req.Hold:
		err = errDueUnheld
	case stmt.Filter != nil && req.Workers == nil:
		err = pgerror.Unsupported("WHERE for a consumer with one reader").WithHint("Add the option readers = 'any'.")
	case stmt.Filter != nil:
		req.Workers.Filter, err = readFilter(ctx, s, stream, stmt.Filter)
	}
	return req, err
}

func hasOption(stmt *sql.CreateConsumer, name string) bool {
	return slices.ContainsFunc(stmt.Options, func(o sql.Option) bool { return o.Name == name })
}

// warnSkipped tells which entries a new consumer skips. With IF NOT EXISTS it may replace one that has gone.
func warnSkipped(s Session, d, stream state.Desc) {
	known, _ := s.Cluster().Engine.Known(stream.ID)
	first, last := max(known.First, 1), d.Consumer.Start.Entry
	if first > last {
		return
	}
	detail := "A program that runs this at every start skips entries again whenever its consumer was dropped."
	if s.Cluster().Catalog.Snapshot().MayHaveLostConsumers(stream) {
		detail = "A restore or a recovery may have lost an earlier consumer of this name."
	}
	s.Hazards().Warn(hazard.SkippedBacklog, &pgerror.Error{
		Code:    pgerrcode.Warning,
		Message: fmt.Sprintf("new consumer \"%s\" skips entries %d to %d of stream \"%s\"", d.Name, first, last, stream.Name),
		Detail:  detail,
		Hint: fmt.Sprintf("If its reader has not processed them all, "+
			"run ALTER CONSUMER %s RESTART FROM the first one that it needs.", quote.Name(d.Name)),
	})
}

// ErrAwaited is the error of CreateConsumer for a consumer that a restore has yet to create.
var ErrAwaited = errors.New("the consumer is being restored")

// mayCreateConsumer returns an error if a request does what is left to a restore.
func mayCreateConsumer(s Session, req consumer.CreateRequest) error {
	switch {
	case req.FormerNames != nil && s.MustOwn(req.Stream) != nil: // otherwise any reader could block names
		return pgerror.Newf(pgerrcode.InsufficientPrivilege, "must be owner of the stream to reserve names for it")
	case !req.Restored && slices.Contains(req.Stream.Awaited, req.Name):
		return ErrAwaited
	}
	return nil
}

func readConsumerOption(req *consumer.CreateRequest, stmt sql.Statement, opt sql.Option) (err error) {
	switch {
	case opt.Name == "hold":
		req.Hold, err = flagOption(stmt, opt)
	case isWorkerOption(opt): // see readWorkers
	case opt.Name == "restored":
		req.Restored, err = flagOption(stmt, opt)
	case opt.Name == "unconfirmed":
		req.Unconfirmed, err = flagOption(stmt, opt)
	case opt.Name == "former_names":
		if req.FormerNames, err = memberNames(opt.Value); err != nil {
			err = sql.InvalidValue(stmt, opt, "List the names like '{orders,sales}'.")
		}
	case streamOptions[opt.Name].ofConsumer:
		err = ReadCreateOption(&req.CreateRequest, stmt, opt)
	default:
		err = errConsumerOption(stmt, opt)
	}
	return err
}

func errConsumerOption(stmt sql.Statement, opt sql.Option) error {
	return sql.OptionError(stmt, opt, fmt.Sprintf("unrecognized option \"%s\" of a consumer", opt.Name))
}

// mayHold returns an error unless the session owns a stream. Otherwise any reader could fill the disks.
func mayHold(s Session, stream state.Desc) error {
	if s.MustOwn(stream) == nil {
		return nil
	}
	return pgerror.Newf(pgerrcode.InsufficientPrivilege, "must be owner of the stream to hold its entries").
		WithHint("The stream's owner can use ALTER CONSUMER … SET (hold = true), or create a consumer with the option due.")
}

// DropConsumer runs DROP CONSUMER.
func DropConsumer(ctx context.Context, s Session, stmt *sql.DropConsumer) error {
	ref := state.Ref{Name: stmt.Consumer, Consumer: true}
	reader, err := leaderWarning(ctx, s, ref)
	if err != nil {
		return err
	}
	s.WillDrop(ref)
	err = warnUnheard(s, s.Cluster().Catalog.Statements.DropConsumer(ctx, stmt.Consumer, s.MustOwn))
	if err == nil && reader != nil {
		s.Hazards().Warn(hazard.ClaimedName, reader)
	}
	return skipMissing(s, stmt.Consumer, stmt.IfExists, err)
}

// skipMissing turns the error that a consumer does not exist into a notice, if the statement says IF EXISTS.
func skipMissing(s Session, name string, ifExists bool, err error) error {
	if !ifExists || engine.KindOf(err) != engine.KindNoStream {
		return err
	}
	s.Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion, "consumer \"%s\" does not exist, skipping", name))
	return nil
}

// IsConsumerRecovery reports whether a statement is ALTER CONSUMER … RECOVER.
func IsConsumerRecovery(stmt *sql.AlterConsumer) bool {
	_, is := stmt.Action.(sql.RecoverStream)
	return is
}

// AlterConsumer runs ALTER CONSUMER, except for RESTART.
func AlterConsumer(ctx context.Context, s Session, stmt *sql.AlterConsumer) (err error) {
	name := state.Ref{Name: stmt.Consumer, Consumer: true}
	switch action := stmt.Action.(type) {
	case sql.CancelMove:
		_, err = s.Cluster().Catalog.Statements.CancelMove(ctx, name, s.MustOwn)
	case sql.RecoverStream:
		err = recoverStream(ctx, s, name, action.Nodes)
	case sql.SetOwner:
		err = changeRights(ctx, s, true, func(e *rights.Edit) error {
			d, err := ownConsumer(ctx, s, name) // as in GrantConsumer
			if err != nil {
				return err
			}
			return e.SetConsumerOwner(d.ForRights(), roleName(e, action.To))
		})
	default:
		err = changeConsumer(ctx, s, stmt)
	}
	return skipMissing(s, stmt.Consumer, stmt.IfExists, err)
}

// GrantConsumer runs GRANT and REVOKE USAGE ON CONSUMER.
func GrantConsumer(ctx context.Context, s Session, stmt *sql.GrantConsumer) error {
	if err := s.Cluster().Catalog.Versions.Requires(ctx, state.Version8, "A grant on a consumer"); err != nil {
		return err
	}
	return changeRights(ctx, s, stmt.Revoke, func(e *rights.Edit) error {
		d, err := ownConsumer(ctx, s, state.Ref{Name: stmt.Consumer, Consumer: true}) // its grants are no older than e
		if err != nil {
			return err
		}
		if d.Consumer.Plugin != "" {
			return pgerror.Unsupported("%s on a replication slot", stmt.Tag()).WithHint("Make a group role its owner.")
		}
		return e.GrantConsumer(d.ForRights(), roleNames(e, stmt.Roles), stmt.Revoke)
	})
}

// RestartConsumer runs ALTER CONSUMER … RESTART, and returns the consumer; zero if it was skipped.
func RestartConsumer(ctx context.Context, s Session, stmt *sql.AlterConsumer, from replication.EntryID) (state.Desc, error) {
	d, err := ownConsumer(ctx, s, state.Ref{Name: stmt.Consumer, Consumer: true})
	if err == nil {
		err = mayRestart(s, d)
	}
	if err == nil {
		err = checkRestartBehindLoss(ctx, s, d, from)
	}
	if err == nil {
		d, err = s.Cluster().Consumers().Restart(ctx, d, from)
	}
	return d, skipMissing(s, stmt.Consumer, stmt.IfExists, warnUnheard(s, err))
}

// mayRestart returns an error unless the session sees the stream of a consumer. The new position, or the error about it,
// tells where that stream begins or ends.
func mayRestart(s Session, d state.Desc) error {
	if stream, ok := s.Cluster().Catalog.Snapshot().StreamByID(d.Consumer.Stream); ok && !s.Sees(&stream) {
		return pgerror.Newf(pgerrcode.InsufficientPrivilege, "permission denied for the stream of consumer %s", d.Name)
	}
	return nil
}

// ownConsumer looks up a consumer that the session may alter, in a fresh catalog.
func ownConsumer(ctx context.Context, s Session, name state.Ref) (state.Desc, error) {
	d, ok, err := s.Cluster().Catalog.FindFresh(ctx, name)
	if err == nil && !ok {
		err = name.Named(&engine.Error{Op: "alter", Kind: engine.KindNoStream})
	}
	if err == nil {
		err = s.MustOwn(d)
	}
	if err != nil {
		return state.Desc{}, err
	}
	return d, nil
}

// changeConsumer carries out ALTER CONSUMER with SET, RESET, CONFIRM or RENAME.
func changeConsumer(ctx context.Context, s Session, stmt *sql.AlterConsumer) error {
	a, err := readAlteration(state.Ref{Name: stmt.Consumer, Consumer: true}, stmt, stmt.Action)
	if err != nil {
		return err
	}
	_, sets := stmt.Action.(sql.SetOptions)
	if a.Lease != 0 && !sets {
		if d, _, _ := s.Cluster().Catalog.FindConsumer(ctx, a.Name); d.HasWorkers() { // AlterStream reports a failure
			a.Lease = state.LeaseShared
		}
	}
	a.Guard = func(d state.Desc) error {
		err := s.MustOwn(d)
		if err == nil && (a.Retries != state.Retries{} || a.Flow != state.Flow{} || a.Confirm) && !d.HasWorkers() {
			return errNoWorkers
		}
		if err == nil && a.Hold == state.Off && d.HasWorkers() && d.Consumer.Workers.Due != 0 {
			return errDueUnheld
		}
		if err == nil && sets && a.Lease != 0 {
			err = CheckLease(a.Lease, cmp.Or(a.MaxLease, d.MaxLease))
		}
		if err == nil && a.Hold == state.On {
			stream, _ := s.Cluster().Catalog.Snapshot().StreamByID(d.Consumer.Stream)
			err = mayHold(s, stream)
		}
		return err
	}
	var reader *pgerror.Error
	if a.Rename != "" {
		if reader, err = leaderWarning(ctx, s, state.Ref{Name: a.Name, Consumer: true}); err != nil {
			return err
		}
	}
	d, err := s.Cluster().Catalog.Statements.AlterStream(ctx, a)
	if err == nil && reader != nil {
		s.Hazards().Warn(hazard.ClaimedName, reader)
	}
	if err == nil && a.Place != nil {
		noticeMove(ctx, s, d, *a.Place)
	}
	return warnUnheard(s, err)
}
