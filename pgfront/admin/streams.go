package admin

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/definition"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/rowcodec"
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
	name, err := s.NewStreamName(stmt, stmt.Stream)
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
		return cmp.Or(refusal, checkNewNames(ctx, s, name, req.Schema), checkNewHistories(ctx, s, req))
	}
	c.create = func() (state.Desc, bool, error) {
		if err := c.mayCreate(); err != nil {
			return state.Desc{}, false, err
		}
		return createStream(ctx, s, req)
	}
	c.checkSame = func(d state.Desc) error {
		if stmt.OrAlter && !s.Sees(&d) { // reveal no more about a hidden stream than plain CREATE STREAM does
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
func createStream(ctx context.Context, s Session, req state.CreateRequest) (state.Desc, bool, error) {
	d, created, err := s.Statements().CreateStream(ctx, req)
	if err != nil || !created {
		return d, false, explainColumns("", err)
	}
	noticeAppendOnly(s, d)
	WarnFewMembers(s, d)
	noticeDependent(s, d, req.Independent)
	warnFullMember(ctx, s, d)
	noticeLocalLimits(s, d, req.Options)
	noticeUniqueKeys(s, d, req.Options)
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
		err = cmp.Or(checkKeyNotNull(s, req.Schema, stmt.Columns), readCounter(s, req, stmt.Columns), readChecks(ctx, s, req, stmt.Checks))
	}
	return cmp.Or(err, rowcodec.Check(req.Schema), CheckLease(req.Lease, req.MaxLease),
		checkRetries(req.RowRetries, req.Schema), checkExpiringKeys(req.ExpiringKeys, req.Schema),
		checkServiceRetention(state.Desc{Name: req.Name}, req.Options))
}
