package admin

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/rowcodec"
)

func noticeAppendOnly(s Session, d state.Desc) {
	if d.Schema.IsTable() {
		s.Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion, "table \"%s\" is append-only", d.Name).
			WithDetail("It takes INSERT and COPY, but neither UPDATE nor DELETE."))
	}
}

// mustBeTable returns an error unless d is a table. It keeps a tool that replaces its tables from dropping a stream
// of the same name. The parameter verb has the statement's words before TABLE, such as DROP or CREATE OR ALTER.
func mustBeTable(d state.Desc, verb string) error {
	if d.Schema.IsTable() {
		return nil
	}
	return pgerror.Newf(pgerrcode.FeatureNotSupported, "%s TABLE is not supported for stream \"%s\"", verb, d.Name).
		WithDetail("It was not made by CREATE TABLE.").WithHint("Use %s STREAM name.", verb)
}

// tablesOnly wraps a session so that it can change only tables. The check is in MustOwn, which guards the catalog
// change itself, so the check holds even if a stream takes over the name in the meantime.
type tablesOnly struct {
	Session
	verb string
}

func (s tablesOnly) MustOwn(d state.Desc) error {
	return cmp.Or(s.Session.MustOwn(d), mustBeTable(d, s.verb))
}

// limitedFor restricts the session to tables if the statement is ALTER TABLE. OWNER TO is exempt, because dumps use
// ALTER TABLE … OWNER TO for every kind of relation.
func limitedFor(s Session, stmt *sql.AlterStream) Session {
	if _, setsOwner := stmt.Action.(sql.SetOwner); stmt.Table && !setsOwner {
		return tablesOnly{s, "ALTER"}
	}
	return s
}

// DropTable runs DROP TABLE. It checks all names before it drops the first table.
func DropTable(ctx context.Context, s Session, stmt *sql.DropTable) error {
	s = tablesOnly{s, "DROP"}
	var found []sql.Name
	var tables, consumers []state.Desc
	for _, name := range stmt.Tables {
		d, err := s.FindStream(ctx, stmt, name, 0)
		switch {
		case isNoStream(err) && stmt.IfExists:
			s.Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion, "table \"%s\" does not exist, skipping", name.Name))
			continue
		case isNoStream(err):
			return pgerror.Newf(pgerrcode.UndefinedTable, "table \"%s\" does not exist", name.Name)
		case err != nil:
			return err
		}
		if err := s.MustOwn(d); err != nil {
			return err
		}
		if !slices.ContainsFunc(found, func(n sql.Name) bool { return n.Name == name.Name }) {
			found, tables = append(found, name), append(tables, d)
		}
		consumers = slices.AppendSeq(consumers, s.Snapshot().ConsumersOf(d.ID))
		if len(consumers) > 0 && !stmt.Cascade {
			return pgerror.Newf(pgerrcode.DependentObjectsStillExist, "cannot drop table \"%s\" because consumers depend on it", d.Name).
				WithHint("Use DROP TABLE … CASCADE to drop them too.")
		}
	}
	leaders := newEviction(s, stmt.Force)
	defer leaders.End(ctx)
	if s.Draft() == nil { // in a transaction, the commit ends the claims instead
		if err := leaders.clear(ctx, append(tables, consumers...)); err != nil {
			return err
		}
	}
	return dropEach(ctx, s, stmt, found, leaders)
}

// dropEach drops the tables that DropTable has checked. Without a draft, each drop takes effect at once. The whole
// statement then cannot run again, because it would miss its first table. So each later drop waits for a mark by itself.
func dropEach(ctx context.Context, s Session, stmt *sql.DropTable, names []sql.Name, leaders *eviction) (err error) {
	for i, name := range names {
		drop := func(s Session) error {
			return dropStream(ctx, s, &sql.DropStream{Source: stmt.Source, Stream: name, IfExists: true, Cascade: stmt.Cascade}, leaders)
		}
		if i > 0 && s.Draft() == nil {
			err = Run(ctx, s, drop)
		} else {
			err = drop(s)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// CreateSchema runs CREATE SCHEMA IF NOT EXISTS public.
func CreateSchema(_ context.Context, s Session, _ *sql.CreateSchema) error {
	return skipIf(s, true, pgerror.Newf(pgerrcode.DuplicateSchema, "schema \"public\" already exists"))
}

// readCounter gives a new table the counter that one of its columns declares.
func readCounter(s Session, req *state.CreateRequest, defs []sql.ColumnDef) error {
	for _, def := range defs {
		if def.Counter == nil {
			continue
		}
		schema := req.Schema
		if schema.Counter != nil {
			return pgerror.Unsupported("a second serial or identity column").
				WithHint("Declare %s as a plain integer, or use the column entry_id, which also numbers the rows.", quote.Name(def.Name))
		}
		schema.Counter = &state.Counter{Column: schema.Index(def.Name) + 1, Identity: state.Identity(def.Counter.Identity), Start: 1}
		if err := rowcodec.Check(schema); err != nil {
			return err
		}
		for _, opt := range def.Counter.Options {
			if err := readCounterOption(req.Name, schema, opt); err != nil {
				return err
			}
		}
		if !slices.ContainsFunc(def.Counter.Options, func(o sql.Option) bool { return o.Name == "sequence_name" }) {
			AvoidCounterName(s, req)
		}
	}
	return nil
}

// readCounterOption applies the sequence options START and SEQUENCE NAME. It accepts the other options only with the
// values that every counter has anyway.
func readCounterOption(table string, schema *state.Schema, opt sql.Option) error {
	column := schema.Columns[schema.Counter.Column-1]
	number, err := strconv.ParseInt(opt.Value, 10, 64)
	switch greatest := column.CounterMax(); {
	case opt.Name == "start" && (err != nil || number < 1 || number > greatest):
		return pgerror.Newf(pgerrcode.InvalidParameterValue, "START value (%s) must be between 1 and %d", opt.Value, greatest)
	case opt.Name == "start":
		schema.Counter.Start = number
	case opt.Name == "increment" && number == 1, opt.Name == "minvalue" && number == 1, opt.Name == "maxvalue" && number == greatest:
	case opt.Name == "cache", opt.Name == "cycle" && opt.Value == "false":
	case opt.Name == "sequence_name" && (len(opt.List) == 1 || opt.List[len(opt.List)-2] == "public"):
		schema.NameCounter(table, opt.List[len(opt.List)-1])
	default:
		return pgerror.Unsupported("this option of an identity").At(opt.Location).
			WithHint("Leave it out. A counter goes up by one, from START WITH to the limit of its column's type.")
	}
	return nil
}

// checkKeyNotNull tells the client that a table's UNIQUE key column does not accept nulls, unlike in PostgreSQL.
func checkKeyNotNull(s Session, schema *state.Schema, defs []sql.ColumnDef) error {
	if !schema.IsTable() || schema.Unique != state.Unique {
		return nil
	}
	const hint = "Declare it NOT NULL. To allow nulls, declare it NULL UNIQUE, without the option key."
	switch key := defs[schema.Key-1-schema.Version]; {
	case key.Nullable:
		return pgerror.Unsupported("a UNIQUE column with nulls").WithHint(hint)
	case !key.NotNull:
		s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "the UNIQUE column \"%s\" takes no nulls", key.Name).WithHint(hint))
	}
	return nil
}
