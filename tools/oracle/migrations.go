package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// migrations runs random transactions of DDL, rows and savepoints, both on a node of the program and on PostgreSQL.
// WALLE must give PostgreSQL's answer to each statement, or refuse it. After each statement the two catalogs must be
// equal. The catalogs and rows that a second session sees must be equal too.
func (c *campaign) migrations(ctx context.Context, program string, out io.Writer) error {
	cluster, err := startNodes(ctx, program, 1)
	if err != nil {
		return err
	}
	defer cluster.Close()
	var conns []*pgconn.PgConn
	for _, dsn := range []string{cluster.DSN(1), c.dsn, cluster.DSN(1), c.dsn} {
		conn, err := pgconn.Connect(ctx, dsn)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		conns = append(conns, conn)
	}
	first, end := 0, c.count
	if c.only >= 0 {
		first, end = c.only, c.only+1
	}
	m := &migrator{own: twins{conns[0], conns[1]}, other: twins{conns[2], conns[3]}}
	for n := first; n < end; n++ {
		m.rng, m.transcript = rand.New(rand.NewPCG(c.seed, uint64(n))), nil
		if err := m.runCase(ctx); err != nil {
			return fmt.Errorf("case %d:\n%s\n%w", n, strings.Join(m.transcript, "\n"), err)
		}
		if c.only >= 0 {
			fmt.Fprintln(out, strings.Join(m.transcript, "\n"))
		}
	}
	fmt.Fprintf(out, "%d cases: %d statements succeeded, %d failed on both sides, %d were refused\n", end-first, m.succeeded, m.failed, m.refused)
	if m.succeeded < m.refused {
		return errors.New("most statements were refused")
	}
	return nil
}

// twins are a session of WALLE and one of PostgreSQL.
type twins struct{ ours, theirs *pgconn.PgConn }

// migrator runs one case after another.
type migrator struct {
	own, other twins
	rng        *rand.Rand
	transcript []string

	succeeded, failed, refused int
}

func (m *migrator) runCase(ctx context.Context) error {
	for _, sql := range []string{"drop table if exists m0, m1, m2", "drop role if exists m_role",
		"create table m0 (a int, b int)", "insert into m0 values (1, 2), (3, 4)", "create table m1 (a int, b int)"} {
		if _, err := m.run(ctx, sql); err != nil {
			return err
		}
	}
	for range 8 {
		run := m.runBlock
		if m.rng.IntN(4) == 0 {
			run = m.runQuery
		}
		if err := run(ctx); err != nil {
			return err
		}
		if err := m.other.compareAll(ctx); err != nil {
			return err
		}
	}
	return nil
}

// runQuery runs an implicit transaction.
func (m *migrator) runQuery(ctx context.Context) error {
	statements := make([]string, 1+m.rng.IntN(3))
	for i := range statements {
		statements[i] = randomMigration(m.rng)
	}
	_, err := m.run(ctx, strings.Join(statements, "; "))
	return err
}

// runBlock runs a transaction block. It continues after most errors, as psql does with ON_ERROR_ROLLBACK.
func (m *migrator) runBlock(ctx context.Context) error {
	_, err := m.run(ctx, "begin; savepoint mark")
	for n := 2 + m.rng.IntN(14); n > 0 && err == nil; n-- {
		switch m.rng.IntN(16) {
		case 0:
			_, err = m.run(ctx, "savepoint mark")
		case 1:
			_, err = m.run(ctx, "rollback to mark")
		default:
			err = m.try(ctx, randomMigration(m.rng))
		}
		if err == nil {
			err = m.own.compare(ctx, catalogQueries...)
		}
	}
	if err == nil {
		err = m.other.compareAll(ctx)
	}
	if err == nil {
		_, err = m.run(ctx, oneOf(m.rng, "commit", "commit", "commit", "rollback"))
	}
	return err
}

func (m *migrator) try(ctx context.Context, sql string) error {
	ok, err := m.run(ctx, "savepoint try; "+sql)
	if err == nil && !ok {
		_, err = m.run(ctx, "rollback to try")
	}
	return err
}

// refusals are the SQLSTATEs with which WALLE may refuse a statement that PostgreSQL accepts. 42939 is for reusing the
// former name of a column.
var refusals = []string{"25001", "0A000", "42939"}

// run sends a Query to both sides, and reports whether it has succeeded.
func (m *migrator) run(ctx context.Context, sql string) (ok bool, _ error) {
	ours, err := answerOf(ctx, m.own.ours, sql)
	m.transcript = append(m.transcript, fmt.Sprintf("%s; -- %v", sql, ours))
	isRefused := slices.Contains(refusals, ours.code)
	switch {
	case err != nil:
		return false, err
	case isRefused && sql == "commit":
		sql = "rollback"
	case isRefused && strings.HasPrefix(sql, "savepoint try"):
		sql = "savepoint try"
	case isRefused:
		sql = ""
	}
	theirs, err := answerOf(ctx, m.own.theirs, sql)
	switch {
	case err != nil:
		return false, err
	case isRefused:
		m.refused++
	// A statement may have several errors, so the codes may differ.
	case theirs.code != "" && slices.Contains([]string{"22", "23", "2B", "42"}, (ours.code + "00")[:2]):
		m.failed++
	case ours.String() != theirs.String():
		return false, fmt.Errorf("PostgreSQL answers %v", theirs)
	case !strings.HasPrefix(sql, "rollback"):
		m.succeeded++
	}
	return ours.code == "", nil
}

func answerOf(ctx context.Context, conn *pgconn.PgConn, sql string) (o outcome, _ error) {
	results, err := conn.Exec(ctx, sql).ReadAll()
	if failed, ok := errors.AsType[*pgconn.PgError](err); ok {
		return outcome{code: failed.Code}, nil
	}
	for _, r := range results {
		var rows []string
		for _, row := range r.Rows {
			rows = append(rows, fmt.Sprintf("%q", row))
		}
		slices.Sort(rows)
		o.results += fmt.Sprintf("%s %s ", r.CommandTag, rows)
	}
	return o, err
}

var catalogQueries = []string{
	`select relname, attname, format_type(atttypid, atttypmod), attnotnull, pg_get_expr(adbin, adrelid),
		count(*) over (partition by relname order by attnum)
	from pg_class c join pg_attribute on attrelid = c.oid left join pg_attrdef on adrelid = c.oid and adnum = attnum
	where relname in ('m0', 'm1', 'm2') and attnum > 0 and not attisdropped`,
	`select relname, conname, pg_get_constraintdef(k.oid), convalidated from pg_constraint k join pg_class c on c.oid = conrelid
	where relname in ('m0', 'm1', 'm2')`,
	`select indexdef from pg_indexes where tablename in ('m0', 'm1', 'm2')`,
	`select relname, has_table_privilege(r.oid, c.oid, 'select'), relowner = r.oid from pg_roles r left join pg_class c
	on relname in ('m0', 'm1', 'm2') where rolname = 'm_role'`,
}

// compareAll compares the catalogs and the rows. PostgreSQL would make a read wait for the locks of an open
// transaction, so the rows are compared only if no transaction is open.
func (t twins) compareAll(ctx context.Context) error {
	locks, err := answerOf(ctx, t.theirs, "select from pg_stat_activity where state = 'idle in transaction'")
	if err != nil || !strings.HasPrefix(locks.results, "SELECT 0") {
		return errors.Join(err, t.compare(ctx, "select relname, attname from pg_class c join pg_attribute on attrelid = c.oid "+
			"where relname in ('m0', 'm1', 'm2') and attnum > 0 and not attisdropped", "select from pg_roles where rolname = 'm_role'"))
	}
	return t.compare(ctx, append([]string{"table m0", "table m1", "table m2"}, catalogQueries...)...)
}

func (t twins) compare(ctx context.Context, queries ...string) error {
	for _, sql := range queries {
		ours, lost := answerOf(ctx, t.ours, sql)
		theirs, err := answerOf(ctx, t.theirs, sql)
		if err := errors.Join(lost, err); err != nil {
			return err
		}
		if ours.String() != theirs.String() {
			return fmt.Errorf("%s\nWALLE:      %v\nPostgreSQL: %v", sql, ours, theirs)
		}
	}
	return nil
}

// migrationForms are the templates of statements. They use few names, so that statements often touch the same objects.
// Each word in capitals stands for a random choice.
var migrationForms = []string{
	"create table TABLE (a int, b int)",
	"create table if not exists TABLE (a int constraint PRIMARY primary key, b int default NUMBER)",
	"create table if not exists TABLE (a int, b int not null, constraint CHECK check (b < 8))",
	"drop table TABLE",
	"alter table m0 rename to m2", "alter table m1 rename to m0", "alter table m2 rename to m1",
	"alter table TABLE add column COLUMN int",
	"alter table TABLE add column if not exists c int not null default NUMBER",
	"alter table TABLE drop column COLUMN",
	"alter table TABLE rename column COLUMN to COLUMN",
	"alter table TABLE alter COLUMN set default NUMBER",
	"alter table TABLE alter COLUMN drop default",
	"alter table TABLE alter COLUMN type bigint",
	"alter table TABLE alter COLUMN set not null",
	"alter table TABLE alter COLUMN drop not null",
	"alter table TABLE add constraint CHECK check (COLUMN <> NUMBER)",
	"alter table TABLE add constraint CHECK check (COLUMN <> NUMBER) not valid",
	"alter table TABLE validate constraint CHECK",
	"alter table TABLE drop constraint CHECK",
	"alter table TABLE add constraint KEY unique (COLUMN)",
	"alter table TABLE add constraint KEY primary key (a, b)",
	"alter table TABLE drop constraint KEY",
	"create index INDEX on TABLE (COLUMN)",
	"create unique index INDEX on TABLE (COLUMN)",
	"drop index INDEX",
	"insert into TABLE values (NUMBER, NUMBER) returning *",
	"insert into TABLE values (NUMBER, NUMBER), (NUMBER, NUMBER)",
	"insert into TABLE (COLUMN) values (NUMBER) returning *",
	"insert into TABLE values (NUMBER, NUMBER), (NUMBER, NUMBER) on conflict do nothing returning *",
	"insert into TABLE (a, b) select a + 1, b from TABLE",
	"select * from TABLE",
	"select count(*) from TABLE where COLUMN = NUMBER",
	"create role m_role", "create role m_role",
	"drop role m_role",
	"grant select on TABLE to m_role",
	"revoke select on TABLE from m_role",
	"alter table TABLE owner to m_role",
}

func randomMigration(rng *rand.Rand) string {
	choices := map[string]func() string{
		"TABLE":   func() string { return oneOf(rng, "m0", "m0", "m1", "m1", "m2") },
		"COLUMN":  func() string { return oneOf(rng, "a", "a", "b", "b", "c", "d") },
		"CHECK":   func() string { return oneOf(rng, "c0", "c1") },
		"KEY":     func() string { return oneOf(rng, "k0", "k1") },
		"INDEX":   func() string { return oneOf(rng, "i0", "i1") },
		"PRIMARY": func() string { return fmt.Sprint("p", rng.Uint32()) },
		"NUMBER":  func() string { return fmt.Sprint(rng.IntN(10)) },
	}
	return placeholder.ReplaceAllStringFunc(oneOf(rng, migrationForms...), func(word string) string { return choices[word]() })
}

var placeholder = regexp.MustCompile(`[A-Z]+`)

func oneOf(rng *rand.Rand, list ...string) string { return list[rng.IntN(len(list))] }
