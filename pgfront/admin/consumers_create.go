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
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/definition"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// CreateConsumer runs CREATE [OR ALTER] CONSUMER. The parameter from is the value of the FROM clause.
func CreateConsumer(ctx context.Context, s Session, stmt *sql.CreateConsumer, from replication.EntryID) error {
	stmt = new(*stmt)
	stmt.Options = fitToTestNode(s, stmt, stmt.Options)
	req, err := readConsumerRequest(ctx, s, stmt, from)
	if err != nil {
		return err
	}
	c := consumerCreation(ctx, s, stmt, req)
	switch {
	case stmt.OrAlter:
		return c.createOrAlter(ctx)
	case hasOption(stmt, "queue"):
		if err := c.mayCreate(); err != nil {
			return err
		}
		return restoreQueue(ctx, s, stmt, req)
	}
	return c.createOrSkip(ctx, pgerror.Newf(pgerrcode.DuplicateObject, "consumer \"%s\" already exists, skipping", req.Name))
}

func readConsumerRequest(
	ctx context.Context, s Session, stmt *sql.CreateConsumer, from replication.EntryID,
) (req consumer.CreateRequest, err error) {
	stream, err := s.FindStream(ctx, stmt, stmt.Stream, rights.Select)
	if err != nil {
		return req, err
	}
	snapshot := s.Cluster().Catalog.Snapshot()
	if _, exists := snapshot.Consumer(stmt.Consumer); exists && stmt.OrAlter {
		stmt = withPresentNames(*stmt, snapshot, stream)
	}
	if req, err = readConsumer(ctx, s, stmt, stream); err != nil {
		return req, err
	}
	for _, opt := range stmt.Options {
		if stmt.OrAlter && !definition.IsOption(opt.Name) {
			return req, sql.OptionError(stmt, opt, fmt.Sprintf("option \"%s\" is for a restore, and not part of a definition", opt.Name)).
				WithHint("Leave out the option, or OR ALTER.")
		}
	}
	req.From = from
	return req, nil
}

// withPresentNames replaces old column names in the WHERE clause and the option due with the current ones. An existing
// consumer follows its columns through a RENAME, so the statement that created it must keep working unchanged.
func withPresentNames(stmt sql.CreateConsumer, snapshot *state.Snapshot, stream state.Desc) *sql.CreateConsumer {
	present := func(name string) string {
		if i := snapshot.ColumnKnownAs(stream, name); i >= 0 && !stream.Schema.Columns[i].Dropped {
			return stream.Schema.Columns[i].Name
		}
		return name
	}
	if stmt.Filter != nil {
		stmt.Filter = new(*stmt.Filter)
		stmt.Filter.Column = present(stmt.Filter.Column)
	}
	stmt.Options = slices.Clone(stmt.Options)
	for i, opt := range stmt.Options {
		if opt.Name == "due" {
			stmt.Options[i].Value = present(opt.Value)
		}
	}
	return &stmt
}

func consumerCreation(ctx context.Context, s Session, stmt *sql.CreateConsumer, req consumer.CreateRequest) *creation {
	stated := req.CreateRequest
	stated.Consumer = &state.Consumer{Stream: req.Stream.ID, Hold: req.Hold, Workers: req.Workers}
	c := &creation{session: s, stmt: stmt, stated: definition.Stated{Request: stated, Options: stmt.Options}}
	c.mayCreate = func() error { return cmp.Or(mayCreateConsumer(s, req), checkUnheld(ctx, s, stmt, req)) }
	c.create = func() (state.Desc, bool, error) {
		if err := c.mayCreate(); err != nil {
			return state.Desc{}, false, err
		}
		d, created, err := createConsumer(ctx, s, req)
		if created {
			reportNewConsumer(s, req, d)
		}
		return d, created, err
	}
	c.checkSame = func(d state.Desc) error { return checkSameConsumer(s, stated, d, req.Stream) }
	return c
}

// checkSameConsumer returns an error unless the existing consumer d delivers the entries that a statement asks for.
func checkSameConsumer(s Session, stated state.CreateRequest, d, stream state.Desc) error {
	switch workers := stated.Consumer.Workers; {
	// Otherwise the caller would read one stream, and acknowledge entries of the other.
	case d.Consumer.Stream != stream.ID:
		return pgerror.Newf(pgerrcode.DuplicateObject, "consumer \"%s\" already exists, but not on stream \"%s\"",
			d.Name, stream.Name).WithHint("Consumers of all streams share one namespace. Choose another name.")
	case workers != nil && !d.HasWorkers():
		return pgerror.Newf(pgerrcode.DuplicateObject, "consumer \"%s\" already exists, but has one reader", d.Name).
			WithHint(hintReplaceConsumer)
	case workers != nil && selectsOthers(workers, d.Consumer.Workers):
		return errOtherSelection(s, stated, d, stream)
	}
	return nil
}

// reportNewConsumer tells the client what it should know of the consumer that it has created.
func reportNewConsumer(s Session, req consumer.CreateRequest, d state.Desc) {
	if d.HasWorkers() && !req.Restored {
		noticeRetries(s, d)
	}
	if req.From != consumer.End && !req.Restored {
		noticeBacklog(s, d, req.Stream)
	}
	WarnFewMembers(s, d)
}

// noticeBacklog tells the client how many existing entries a new consumer starts with, if any. It asks no other node,
// because this node learned where the stream ends when it chose the consumer's start.
func noticeBacklog(s Session, d, stream state.Desc) {
	known, _ := s.Cluster().Engine.Known(stream.ID)
	start := d.Consumer.Start.Entry
	if known.Commit <= start {
		return
	}
	entries, detail := plural.Count(uint64(known.Commit-start), "entry", "entries"), "They are delivered"
	if d.HasWorkers() && d.Consumer.Workers.Filter != nil {
		entries, detail = "up to "+entries, "Those that match its WHERE are delivered"
	}
	s.Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion, "consumer \"%s\" begins with %s of stream \"%s\"", d.Name, entries, stream.Name).
		WithDetail("%s even if another consumer has finished them.", detail).
		WithHint("To skip them, run ALTER CONSUMER %s RESTART FROM %d before it is read.", quote.Name(d.Name), known.Commit+1))
}

// createConsumer creates a consumer. Only the stream's owner may create one with a hold, which keeps unread entries
// from being trimmed. Other roles can still find an existing consumer with IF NOT EXISTS.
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
	req.Stream, req.Name, req.IfNotExists, req.Owner = stream, stmt.Consumer, stmt.IfNotExists || stmt.OrAlter, s.Role()
	req.Workers, err = readWorkers(stmt, stream)
	req.Hold = hasOption(stmt, "due") || (req.Workers != nil && mayHold(s, stream) == nil)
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

// ErrAwaited is the error of CreateConsumer for a consumer that a restore has yet to create.
var ErrAwaited = errors.New("the consumer is being restored")

// mayCreateConsumer returns an error if a request does something that is reserved for a restore.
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

// checkUnheld returns an error if the stream's retention could delete a new consumer's unfinished jobs, just because
// its creator lacks the right to set a hold. Such a role must accept that risk explicitly, with hold = false.
func checkUnheld(ctx context.Context, s Session, stmt *sql.CreateConsumer, req consumer.CreateRequest) error {
	if req.Workers == nil || req.Hold || hasOption(stmt, "hold") || req.Stream.Retention.Age <= 0 {
		return nil
	}
	if _, exists, err := s.Cluster().Catalog.Names.Find(ctx, state.Ref{Name: req.Name, Consumer: true}); exists || err != nil {
		return err
	}
	return pgerror.Newf(pgerrcode.InsufficientPrivilege, "must be owner of stream \"%s\" to hold the jobs of a consumer", req.Stream.Name).
		WithDetail("Without a hold, the stream's retention deletes even parked and unfinished jobs.").
		WithHint("Let the stream's owner create the consumer. To do without a hold, add the option hold = false.")
}

// mayHold returns an error unless the session owns the stream. A hold keeps entries from being trimmed, so otherwise
// any reader could fill the disks.
func mayHold(s Session, stream state.Desc) error {
	if s.MustOwn(stream) == nil {
		return nil
	}
	return pgerror.Newf(pgerrcode.InsufficientPrivilege, "must be owner of the stream to hold its entries").
		WithHint("The stream's owner can use ALTER CONSUMER … SET (hold = true), or create a consumer with the option due.")
}
