package copying

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/restore"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/rowrule"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/copyformat"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
)

// COPY walle.restore FROM STDIN (FORMAT binary, stream 's', option 'value', …) creates a stream from the rows of
// walle.backup(). It is atomic: when the statement ends, either the whole stream exists or none of it.
//
// It takes the options of CREATE STREAM, and three more in JSON: access (a rights.AccessDump), columns (a
// catalog.Schema) and inheritance (a catalog.Inheritance). If the option archived is true, the entries go to the
// cluster's archive instead of the replicas. In that case, a later row with term 0 marks the entries up to it as
// abandoned.

const hintRestore = "The command walle restore uses this statement."

// IsRestore reports whether a COPY … FROM restores a stream or roles.
func IsRestore(stmt *sql.Copy) bool {
	return stmt.From && stmt.Stream.Schema == session.SchemaWalle &&
		(stmt.Stream.Name == "restore" || stmt.Stream.Name == restoreRolesName)
}

func PlanRestore(s *session.Session, stmt *sql.Copy, _ []query.OID, _ *session.Resolver) (statement.Plan, error) {
	p := &Plan{session: s, stmt: stmt, restore: &state.CreateRequest{Owner: s.Access().Role()}, width: len(reading.BackupDesc.Columns)}
	if stmt.Columns != nil || stmt.Where != nil {
		return nil, pgerror.Unsupported("COPY walle.restore with columns or WHERE")
	}
	if stmt.Stream.Name == restoreRolesName {
		return planRestoreRoles(s, stmt)
	}
	for _, opt := range stmt.Options {
		var err error
		switch {
		case opt.Name == "format" && opt.Value == "binary":
			p.options.Format = copyformat.Binary
		case opt.Name == "format":
			err = sql.InvalidValue(stmt, opt, "Only binary is supported.")
		case opt.Name == "stream":
			p.restore.Name = opt.Value
		case opt.Name == "archived":
			if p.archived, err = strconv.ParseBool(opt.Value); err != nil {
				err = sql.InvalidValue(stmt, opt, "The value is true or false.")
			}
		case opt.Name == "columns":
			if parseStrictly([]byte(opt.Value), &p.restore.Schema) != nil {
				err = sql.InvalidValue(stmt, opt, hintRestore)
			}
		case opt.Name == "inheritance":
			if parseStrictly([]byte(opt.Value), &p.inheritance) != nil {
				err = sql.InvalidValue(stmt, opt, hintRestore)
			}
		case opt.Name == "access":
			if p.access = new(rights.AccessDump); parseStrictly([]byte(opt.Value), p.access) != nil {
				err = sql.InvalidValue(stmt, opt, hintRestore)
			}
		default:
			err = admin.ReadCreateOption(p.restore, stmt, opt)
		}
		if err != nil {
			return nil, err
		}
	}
	if p.options.Format != copyformat.Binary || p.restore.Name == "" {
		return nil, &pgerror.Error{Code: pgerrcode.SyntaxError,
			Message: "COPY walle.restore needs the options FORMAT binary and STREAM",
			Hint:    hintRestore}
	}
	if err := p.inheritance.Check(p.restore.Schema); err != nil {
		return nil, engine.Named(err, p.restore.Name)
	}
	return p, nil
}

// restoreStream makes the stream.
func (p *Plan) restoreStream(ctx context.Context, client Client) (int64, error) {
	s := p.session
	req := *p.restore
	var err error
	if req.Owner, err = s.Access().MayCreate(); err != nil {
		return 0, err
	}
	access, err := p.restoredAccess()
	if err != nil {
		return 0, err
	}
	rows, err := rowcodec.NewVerifier(req.Schema)
	if err == nil && req.Schema.HasRules() && req.Schema.Check() == nil { // BeginRestore reports that error
		err = rowrule.Verify(s.Admin().Planner(), req.Name, req.Schema)
	}
	if err != nil {
		return 0, pgerror.Newf(pgerrcode.InvalidTableDefinition, "the columns cannot be restored: %v", err)
	}
	if err := p.fitLabels(ctx, &req); err != nil {
		return 0, err
	}
	restore, err := s.Cluster().Catalog.Statements.BeginRestore(ctx, req, access)
	if err != nil {
		return 0, failure.Ended(ctx, err)
	}
	restore.Inheritance = p.inheritance
	restore.Inheritance.Indexes = restorableIndexes(ctx, s, req.Schema, p.inheritance.Indexes)
	to := restoreIn{engine: s.Cluster().Engine, restore: restore, rows: rows, limit: state.RestoreMaxUnprivileged}
	if p.archived {
		to.archive, to.keys, to.schema = s.Cluster().Archive, s.Cluster().Keys, req.Schema
	}
	if s.Access().MustBeSuper(p.stmt) == nil {
		to.limit = state.RestoreMax
	}
	var columns []string
	for _, c := range reading.BackupDesc.Columns {
		columns = append(columns, c.Name)
	}
	err = p.receiveBinary(ctx, client, req.Name, columns, func(in *copyIn, fields [][]byte) error {
		return to.row(ctx, in, fields)
	})
	if err == nil {
		err = to.finish(ctx)
	}
	var restored state.Desc
	if err == nil {
		restored, err = restore.Finish(ctx)
	}
	to.close()
	if err != nil {
		restore.Abandon()
		return 0, failure.Ended(ctx, failure.WholeStreamError(err, p.restore.Name))
	}
	admin.WarnFewMembers(s.Admin(), restored)
	return to.entries, nil
}

// fitLabels renames the counter of a restored table if its name is taken, for example by the original table. nextval()
// must keep finding the original's counter. fitLabels returns an error if the indexes have labels, such as comments or
// DESC, and the cluster's version cannot store labels yet.
func (p *Plan) fitLabels(ctx context.Context, req *state.CreateRequest) error {
	s := p.session
	if req.Schema != nil && req.Schema.Check() == nil {
		req.Schema = new(*req.Schema)
		admin.AvoidCounterName(s.Admin(), req)
	}
	if p.inheritance.Indexes.HasLabels() {
		return s.Cluster().Catalog.Versions.RequiresLabels(ctx)
	}
	return nil
}

// restoredAccess returns the owner and the grants that the statement names, limited to the roles that exist. It returns
// nil if the statement names neither.
func (p *Plan) restoredAccess() (*rights.Access, error) {
	s := p.session
	if p.access == nil {
		return nil, nil
	}
	self := s.Access().RoleName(s.Access().Role())
	byOther := func(i rights.ItemDump) bool { return i.Grantor != self }
	// An owner could make its own grants anyway, but any other owner or grantor needs a superuser.
	if p.access.Owner != self || slices.ContainsFunc(p.access.ACL, byOther) {
		if err := s.Access().MustBeSuper(p.stmt); err != nil {
			return nil, err
		}
	}
	access, missing := s.Cluster().Catalog.Snapshot().Rights().LoadAccess(rights.Streams, *p.access, s.Access().Role())
	for _, role := range missing {
		s.Out().Notice("WARNING", pgerror.Newf(pgerrcode.Warning,
			"role %q does not exist, so its rights on stream %q are not restored", role, p.restore.Name))
	}
	return &access, nil
}

// receiveBinary calls the function use for each row that the client sends. The name and the columns appear in error
// messages.
func (p *Plan) receiveBinary(ctx context.Context, client Client, name string, columns []string,
	use func(in *copyIn, fields [][]byte) error) error {
	s := p.session
	in := &copyIn{session: s, plan: p, codec: s.Codec(), columns: columns}
	in.decoder = copyformat.NewDecoder(copyformat.Binary, nil)
	in.place.Relation = name
	in.reader = copyformat.NewReader(p.options, in.columns, &in.place)
	in.use = func(_ context.Context, fields [][]byte) error { return use(in, fields) }
	return in.receive(ctx, client, copyformat.Binary)
}

// restoreIn writes the rows of a COPY into the log of a new stream.
type restoreIn struct {
	engine  *engine.Engine
	restore *catalog.Restore
	rows    *rowcodec.Verifier
	limit   uint64           // the greatest value that an entry id or a term may have
	log     *restore.Import  // nil before the first row
	term    replication.Term // claims of the restored stream get higher terms than this
	last    replication.Position
	entries int64

	archive *archive.Service // nil if the entries go to the log
	objects *archive.Import  // nil before the first row, and also if r.archive is nil
	keys    *keys.Index
	schema  *state.Schema
	index   keys.Import // nil whenever r.objects is nil, and also if the stream has no key
}

// row takes a row of walle.backup().
func (r *restoreIn) row(ctx context.Context, in *copyIn, fields [][]byte) error {
	for i, size := range [...]int{8, 8, 8, 1, 8} {
		if len(fields) != len(in.columns) || len(fields[i]) != size {
			return pgerror.Newf(pgerrcode.BadCopyFileFormat, "the row is none of walle.backup()")
		}
	}
	word := func(i int) uint64 { return binary.BigEndian.Uint64(fields[i]) }
	e := replication.Entry{
		ID: replication.EntryID(word(0)), Term: replication.Term(word(1)), AppendedAt: reading.Wall(int64(word(2))),
		GroupEnd: fields[3][0] != 0, Chain: replication.Chain(word(4)),
	}
	if uint64(e.ID) > r.limit || uint64(e.Term) > r.limit || r.log != nil && e.Term > r.term {
		return &pgerror.Error{Code: pgerrcode.BadCopyFileFormat,
			Message: fmt.Sprintf("entry %d of term %d is out of range", e.ID, e.Term),
			Detail:  fmt.Sprintf("Ids and terms are at most %d. The first row has the greatest term.", r.limit)}
	}
	if r.log == nil {
		return r.begin(ctx, e)
	}
	if e.Term == 0 && e.ID > r.last.ID && r.objects != nil {
		return r.skipLost(ctx, e)
	}
	e.Data = append(in.room(len(fields[5])), fields[5]...)
	chain := e.Chain
	e.Seal(r.last.Chain)
	if e.Chain != chain || e.ID != r.last.ID+1 {
		return &pgerror.Error{Code: pgerrcode.BadCopyFileFormat,
			Message: fmt.Sprintf("entry %d is not what was appended after entry %d", e.ID, r.last.ID)}
	}
	if err := r.rows.Verify(e.Data); err != nil {
		return pgerror.Newf(pgerrcode.BadCopyFileFormat, "entry %d: %v", e.ID, err)
	}
	r.last = e.Position()
	r.entries++
	if r.objects == nil {
		return r.log.Add(ctx, e)
	}
	if err := r.log.Skip(e); err != nil {
		return err
	}
	r.index.Add(&e)
	return r.objects.Add(&e)
}

// skipLost skips an abandoned range of entries. The parameter end is the last entry of the range.
func (r *restoreIn) skipLost(ctx context.Context, end replication.Entry) error {
	r.last = end.Position()
	r.log.SkipLost(end)
	r.index.SkipLost(r.last)
	return r.objects.SkipLost(ctx, end)
}

// begin starts the import with the backup's header row.
func (r *restoreIn) begin(ctx context.Context, base replication.Entry) (err error) {
	r.term = r.restore.RaiseTerm(base.Term, r.engine.TimeOfDay(time.Now()))
	r.last = base.Position()
	if r.log, err = r.engine.Replicas.Import(r.restore.ID, base); err != nil || r.archive == nil {
		return err
	}
	if r.keys != nil {
		r.index = r.keys.Import(r.restore.ID, r.schema, r.last)
	}
	r.objects, err = r.archive.Import(ctx, r.restore, base, archive.ImportObjectBytes)
	return err
}

// finish returns once all entries are durable, here or in the archive.
func (r *restoreIn) finish(ctx context.Context) error {
	if r.log == nil {
		return pgerror.Newf(pgerrcode.BadCopyFileFormat, "there are no rows")
	}
	if err := r.log.Finish(ctx, r.term); err != nil || r.objects == nil {
		return err
	}
	r.index.Flush()
	return r.objects.Finish(ctx)
}

// close ends the writing. It may be called at any time.
func (r *restoreIn) close() {
	if r.log != nil {
		r.log.Close()
	}
	if r.objects != nil {
		r.objects.Close()
	}
}

// restorableIndexes returns those indexes of a backup that the restored stream can have, and warns about the other
// indexes. The entries matter more than an index, so an index never makes a restore fail.
func restorableIndexes(ctx context.Context, s *session.Session, schema *state.Schema, saved state.Indexes) (list state.Indexes) {
	for parts := range saved.Grouped() {
		if !parts.Fit(schema) { // the schema has the columns as of the time to which the stream is restored
			continue
		}
		if err := s.Cluster().Indexes.Check(ctx, schema, parts); err != nil {
			s.Out().Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "index \"%s\" is not restored", parts[0].Name).
				WithDetail("%v", err).WithHint("Create it again with CREATE INDEX."))
			continue
		}
		list = append(list, parts...)
	}
	return list
}
