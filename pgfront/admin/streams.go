package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/definition"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/rowcodec"
	"github.com/walle-log/walle/pgfront/sql"
)

// CreateStream runs CREATE [OR ALTER] STREAM and TABLE.
func CreateStream(ctx context.Context, s Session, stmt *sql.CreateStream) error {
	c, err := streamCreation(ctx, s, stmt)
	if err != nil {
		return err
	}
	if stmt.OrAlter {
		return c.createOrAlter(ctx)
	}
	return c.createOrSkip(ctx, pgerror.Newf(pgerrcode.DuplicateTable, "relation \"%s\" already exists, skipping", c.name().Name))
}

// streamCreation reads CREATE STREAM. With OR ALTER, the right to create matters only if the stream is new.
func streamCreation(ctx context.Context, s Session, stmt *sql.CreateStream) (*creation, error) {
	name, err := s.StreamName(stmt, stmt.Stream)
	if err != nil {
		return nil, err
	}
	stmt = new(*stmt)
	stmt.Options = fitToTestNode(s, stmt, stmt.Options)
	owner, refusal := s.MayCreate()
	if refusal != nil && !stmt.OrAlter {
		return nil, refusal
	}
	req := state.CreateRequest{Name: name, IfNotExists: stmt.IfNotExists || stmt.OrAlter, Owner: owner}
	if err := readCreation(ctx, s, &req, stmt); err != nil {
		return nil, err
	}
	c := &creation{session: s, stmt: stmt, stated: definition.Stated{Request: req, Columns: stmt.Columns, Options: stmt.Options}}
	c.mayCreate = func() error {
		return cmp.Or(refusal, checkNotIndexName(ctx, s, name), checkSequenceName(s, req), checkKeyNames(s, req), checkNewStream(ctx, s, stmt, req))
	}
	c.create = func() (state.Desc, bool, error) {
		if err := c.mayCreate(); err != nil {
			return state.Desc{}, false, err
		}
		return createStream(ctx, s, stmt, req)
	}
	c.checkSame = func(d state.Desc) error {
		if stmt.OrAlter && !s.Sees(&d) { // the role learns no more than from CREATE STREAM
			return cmp.Or[error](refusal, d.Ref().ErrorOf("create", engine.KindExists))
		}
		if stmt.OrAlter && stmt.Table {
			return mustBeTable(d, "CREATE OR ALTER")
		}
		return nil
	}
	return c, explainColumns("", c.name().Named(req.Schema.Check()))
}

// createStream creates a stream, and tells the client what it should know of the new stream.
func createStream(ctx context.Context, s Session, stmt *sql.CreateStream, req state.CreateRequest) (state.Desc, bool, error) {
	d, created, err := s.Cluster().Catalog.Statements.CreateStream(ctx, req)
	if err != nil || !created {
		return d, false, explainColumns("", err)
	}
	noticeAppendOnly(s, d)
	WarnFewMembers(s, d)
	noticeDependent(s, d, req.Independent)
	warnFullMember(ctx, s, d)
	noticeUnits(s, stmt.Options, req.Options)
	noticeLocalLimits(s, d, req.Options)
	warnRetainedKeys(ctx, s, d, req.Options)
	if req.Replicas > 0 || req.Members != nil || req.Regions != nil {
		noticeEven(s, "stream", len(d.Config.Members))
	}
	return d, true, nil
}

// WarnFewMembers warns if a new stream has fewer members than it should have, because nodes are absent, or outside
// of its regions.
func WarnFewMembers(s Session, d state.Desc) {
	d.Regions = nil
	members, factor := len(d.Config.Members), s.Cluster().Catalog.Snapshot().Factor(d)
	if members >= factor {
		return
	}
	s.Notice("WARNING", &pgerror.Error{
		Code:    pgerrcode.Warning,
		Message: fmt.Sprintf("%s \"%s\" has only %d of its %d replicas", cluster.Noun(d), d.Name, members, factor),
		Detail:  "Too few of the nodes that may hold it are available. Until they are, its entries have fewer copies.",
		Hint:    "Start the absent nodes, or add others in its regions. The missing replicas are then added.",
	})
}

// readCreation reads the columns and the options of CREATE STREAM.
func readCreation(ctx context.Context, s Session, req *state.CreateRequest, stmt *sql.CreateStream) error {
	columns, err := readColumns(ctx, s, stmt.Columns)
	if len(columns) > 0 {
		req.Schema, req.Shared = &state.Schema{Columns: columns, Table: stmt.Table}, stmt.Table
	}
	for _, opt := range stmt.Options {
		if opt.Name == "key" {
			err = cmp.Or(err, setKey(req.Schema, opt))
		} else {
			err = cmp.Or(err, ReadCreateOption(req, stmt, opt))
		}
	}
	if err == nil {
		err = readKeys(s, req, stmt)
	}
	if err == nil {
		err = cmp.Or(checkKeyNotNull(s, req.Schema, stmt.Columns), readCounter(req, stmt.Columns), readChecks(s, req, stmt.Checks))
	}
	return cmp.Or(err, rowcodec.Check(req.Schema), CheckLease(req.Lease, req.MaxLease),
		checkRetries(req.RowRetries, req.Schema), checkExpiringKeys(req.ExpiringKeys, req.Schema))
}

// DropStream runs DROP STREAM.
func DropStream(ctx context.Context, s Session, stmt *sql.DropStream) error {
	name, err := s.StreamName(stmt, stmt.Stream)
	if err != nil {
		return err
	}
	var was state.Desc
	req := catalog.DropRequest{Ref: state.Ref{Name: name}, IfExists: stmt.IfExists, Cascade: stmt.Cascade}
	req.Guard = func(d state.Desc) error {
		if d.Consumer == nil {
			was = d
		}
		if d.Schema.IsTable() {
			return cmp.Or(s.MustOwn(d), mustBeOnPath(s, stmt.Stream))
		}
		return s.MustOwn(d)
	}
	leader, err := leaderWarning(ctx, s, req.Ref)
	if err != nil {
		return err
	}
	s.WillDrop(req.Ref)
	dropped, err := s.Cluster().Catalog.Statements.Drop(ctx, req)
	if err = warnUnheard(s, err); err != nil {
		return err
	}
	if dropped && leader != nil {
		s.Hazards().Warn(hazard.ClaimedName, leader)
	}
	if dropped {
		NoticeArchivedDeleted(s, was, was.Extent().Last.ID+1)
	} else {
		s.Notice("NOTICE", &pgerror.Error{
			Code:    pgerrcode.SuccessfulCompletion,
			Message: fmt.Sprintf("relation \"%s\" does not exist, skipping", name),
		})
	}
	return nil
}

// warnUnheard turns an error into a warning if the change is made, and only its writer may not know.
func warnUnheard(s Session, err error) error {
	unheard, ok := errors.AsType[*catalog.UnheardError](err)
	if !ok {
		return err
	}
	who := "its replicas do not say whether a session has claimed it"
	if unheard.Node != "" {
		who = fmt.Sprintf("node \"%s\" cannot be reached", unheard.Node)
	}
	if unheard.Consumer {
		s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "the reader of consumer \"%s\" may not know of the change yet",
			quote.Line(unheard.Stream)).WithDetail("The change is made, but %s. Its ACKs may still be answered.", who))
		return nil
	}
	s.Notice("WARNING", &pgerror.Error{
		Code:    pgerrcode.Warning,
		Message: fmt.Sprintf("the writer of stream \"%s\" may not know of the change yet", quote.Line(unheard.Stream)),
		Detail:  fmt.Sprintf("The change is made, but %s. Until that node learns of it, entries may be read or appended under the old name.", who),
	})
	return nil
}

// AlterStream runs ALTER STREAM.
func AlterStream(ctx context.Context, s Session, stmt *sql.AlterStream) error {
	name, err := s.StreamName(stmt, stmt.Stream)
	if err != nil {
		return err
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
		err = addColumns(ctx, s, name, action.Columns)
	case sql.AlterColumns:
		err = alterColumnsAndChecks(ctx, s, stmt, action.Actions)
	case sql.RenameColumn:
		err = renameColumn(ctx, s, name, action)
	default:
		err = changeStream(ctx, s, name, stmt)
	}
	if stmt.IfExists && isNoStream(err) {
		s.Notice("NOTICE", &pgerror.Error{
			Code:    pgerrcode.SuccessfulCompletion,
			Message: fmt.Sprintf("relation \"%s\" does not exist, skipping", name),
		})
		err = nil
	}
	return err
}

// isNoStream reports whether an error says that a stream does not exist.
func isNoStream(err error) bool {
	told, ok := errors.AsType[*pgerror.Error](err)
	return engine.KindOf(err) == engine.KindNoStream || ok && told.Code == pgerrcode.UndefinedTable
}

// changeStream carries out ALTER STREAM with SET, RESET or RENAME.
func changeStream(ctx context.Context, s Session, name string, stmt *sql.AlterStream) error {
	a, err := readAlteration(state.Ref{Name: name}, stmt, stmt.Action)
	if err != nil {
		return err
	}
	set, sets := stmt.Action.(sql.SetOptions)
	if !sets && a.Lease != 0 {
		if d, _, _ := s.Cluster().Catalog.Stream(ctx, name); d.Shared { // AlterStream reports a name that is not found
			a.Lease = state.LeaseShared
		}
	}
	var leader *pgerror.Error
	switch {
	case a.Rename != "":
		if err := checkNotIndexName(ctx, s, a.Rename); err != nil {
			return err
		}
		if leader, err = leaderWarning(ctx, s, state.Ref{Name: name}); err != nil {
			return err
		}
		a.Guard = func(d state.Desc) error { return mayRename(s, d) }
	case sets:
		a.Guard = func(d state.Desc) error { return cmp.Or(s.MustOwn(d), checkSetOptions(d, a)) }
	default:
		a.Guard = s.MustOwn
	}
	if err := checkRetention(ctx, s, name, a.Options); err != nil {
		return err
	}
	expired := findExpiry(ctx, s, name, a.Retention)
	d, err := s.Cluster().Catalog.Statements.AlterStream(ctx, a)
	if err == nil {
		reportOptions(ctx, s, d, set, a, expired)
	}
	if err = warnUnheard(s, err); err == nil && leader != nil {
		s.Hazards().Warn(hazard.ClaimedName, leader)
	}
	return err
}

// checkSetOptions returns an error if new options do not fit the others of a stream or a consumer.
func checkSetOptions(d state.Desc, a alteration) error {
	return cmp.Or(CheckLease(a.Lease, cmp.Or(a.MaxLease, d.MaxLease)), checkRetries(a.RowRetries, d.Schema),
		checkExpiringKeys(a.ExpiringKeys, d.Schema))
}

// reportOptions tells the client what follows from the options that it has changed.
func reportOptions(ctx context.Context, s Session, d state.Desc, set sql.SetOptions, a alteration, expired expiry) {
	noticeUnits(s, set.Options, a.Options)
	noticeLocalLimits(s, d, a.Options)
	expired.notice(s, d.Name)
	warnRetainedKeys(ctx, s, d, a.Options)
	for c := range s.Cluster().Catalog.Snapshot().ConsumersOf(d.ID) {
		warnUnheld(s, c, a.Retention)
	}
	if a.Place != nil {
		noticeMove(ctx, s, d, *a.Place)
	}
	if a.Place != nil && d.Consumer == nil {
		noticeDependent(s, d, a.Independent)
	}
}

// mayRename returns an error unless the session may give another name to a stream.
func mayRename(s Session, d state.Desc) error {
	err := s.MustOwn(d)
	if err == nil {
		_, err = s.MayCreate()
	}
	return err
}

// noticeMove says what a statement about the members of a stream has begun.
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

// noticeEven says what an even number of replicas, of a stream or of the catalog, does not gain.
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
