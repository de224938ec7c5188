package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/walle-log/walle/query/datum"
)

// A case of a campaign over indexes is a stream with random columns, rows and indexes. Its queries are answered by the
// plain plan, by the indexes on its only member, and through a node without a replica. Some cases are tables, whose unique
// keys serve as indexes too. Some are trimmed, and some have their first rows only in the archive.

const (
	rowsOfCase           = 4000
	indexesOfCase        = 6
	indexedQueriesOfCase = 60
	queriesBesideWriter  = 10
)

// indexFamilies are types that are compared with each other.
var indexFamilies = [][]datum.OID{
	{datum.Int2OID, datum.Int4OID, datum.Int8OID, datum.NumericOID, datum.Float4OID, datum.Float8OID},
	{datum.TextOID, datum.VarcharOID, datum.BPCharOID}, {datum.DateOID, datum.TimestampOID, datum.TimestamptzOID},
	{datum.BoolOID}, {datum.ByteaOID}, {datum.UUIDOID}, {datum.TimeOID}, {datum.IntervalOID}, {datum.JSONBOID},
	{arrayOf(datum.NumericOID)},
}

// scatteredValues holds expressions that make a value of each type from a number n below 10007. The values have common
// prefixes, dense digits and ties.
var scatteredValues = map[datum.OID][]string{
	datum.Int2OID: {"n - 5000", "n % 7"}, datum.Int4OID: {"n * 1000 - 99", "n / 40"}, datum.Int8OID: {"1800000000000000000 + n"},
	datum.NumericOID: {"(n - 5000) / 8.0", "1e20 + n", "-1e70 - n"}, datum.Float4OID: {"n / 7.0 - 99"}, datum.Float8OID: {"1 / (n - 5000.5)"},
	datum.TextOID: {"'order-' || n", "md5(n::text)", "repeat('x', 29) || n"}, datum.VarcharOID: {"'order-2027-01-' || n / 3"},
	datum.BPCharOID: {"n || repeat(' ', n % 3)"}, datum.DateOID: {"date '1990-01-01' + n"},
	datum.TimestampOID:   {"timestamp '1999-12-01' + n * interval '17 min'"},
	datum.TimestamptzOID: {"to_timestamp(1.7e9 + n * 0.001)", "to_timestamp(n * 1e5)"}, datum.BoolOID: {"n < 20"},
	datum.ByteaOID: {"decode(lpad(to_hex(n / 3), 4, '0') || repeat('00', n % 3), 'hex')"},
	datum.UUIDOID:  {"md5(n::text)", "lpad(n::text, 32, '7')"}, datum.TimeOID: {"time '00:00' + n * interval '8 s'"},
	datum.IntervalOID:         {"make_interval(days => n % 50, hours => n / 50 - 99)"},
	datum.JSONBOID:            {"to_jsonb(n - 99)", "case n % 3 when 0 then to_jsonb(n) when 1 then to_jsonb('k' || n) else jsonb_build_array(n) end"},
	arrayOf(datum.NumericOID): {"array[n / 3, n % 3]"},
}

// sessionStyles are settings of a session that must not change what an index finds.
var sessionStyles = []string{
	"set timezone = 'UTC'; set datestyle = 'ISO, MDY'; set extra_float_digits = 1; set bytea_output = hex",
	"set timezone = 'Pacific/Apia'; set datestyle = 'German, DMY'; set extra_float_digits = -3; set bytea_output = escape",
	"set timezone = 'America/New_York'; set intervalstyle = sql_standard",
}

// indexedCase makes the statements of one case.
type indexedCase struct {
	*generator
	name    string
	rows    int
	id      string // the unique value of row g
	indexes []indexedValue

	// For each column whose values do not rise along the log, the expression for its value in row n.
	scattered map[string]string
}

// indexedValue is an index that the node has accepted.
type indexedValue struct {
	sql, where string
	t          datum.OID
}

// indexes runs the campaign.
func (c *campaign) indexes(ctx context.Context, program string) (_ *findings, err error) {
	nodes, err := startNodes(ctx, program, 2)
	if err != nil {
		return nil, err
	}
	p := &panel{closers: []func() error{nodes.Close}}
	defer func() { err = errors.Join(err, p.close()) }()
	archive := filepath.Join(nodes.dir, "archive")
	if err := os.Mkdir(archive, 0o700); err != nil {
		return nil, err
	}
	for i, settings := range []string{"set enable_indexscan = off; " + withoutSteps, "", ""} {
		session, err := p.dial(ctx, nodes.DSN(max(i, 1)), "set read_consistency = linearizable; "+settings)
		if err != nil {
			return nil, err
		}
		p.ours = append(p.ours, session)
	}
	if _, err := p.ours[0].rows(ctx, "alter cluster set (archive = '"+archive+"')"); err != nil {
		return nil, err
	}
	w := &worker{campaign: c, found: newFindings()}
	first, end := 0, (c.count+indexedQueriesOfCase-1)/indexedQueriesOfCase
	if c.only >= 0 {
		first, end = c.only, c.only+1
	}
	for n := first; n < end; n++ {
		if err := w.tryIndexes(ctx, int64(n), p.ours); err != nil {
			return nil, fmt.Errorf("case %d: %w\n%s", n, err, nodes.Logs())
		}
	}
	return w.found, nil
}

// tryIndexes runs one case. The first session answers each query with a plain scan.
func (w *worker) tryIndexes(ctx context.Context, n int64, sessions []*postgres) error {
	c := &indexedCase{name: fmt.Sprint("case_", n), scattered: make(map[string]string)}
	c.generator = &generator{rng: rand.New(rand.NewPCG(w.seed, uint64(n))), catalog: catalogOnce()}
	run := func(s *postgres, sql string) error {
		_, err := s.conn.Exec(ctx, sql).ReadAll()
		if w.only >= 0 && err == nil {
			fmt.Printf("%s;\n", sql)
		}
		return err
	}
	if err := c.build(func(sql string) error { return run(sessions[0], sql) }); err != nil {
		return err
	}
	if n%3 == 1 {
		if err := c.archive(ctx, sessions[0], func(sql string) error { return run(sessions[0], sql) }); err != nil {
			return err
		}
	}
	if err := awaitIndexes(ctx, sessions[0]); err != nil {
		return err
	}
	style := pick(c.generator, sessionStyles)
	for _, s := range sessions {
		if err := run(s, style); err != nil {
			return err
		}
	}
	for range indexedQueriesOfCase {
		if err := w.compareIndexed(ctx, n, c.query(), sessions); err != nil {
			return err
		}
	}
	if err := w.compareBesideWriter(ctx, n, c, sessions); err != nil {
		return err
	}
	return run(sessions[0], "drop stream "+c.name+"; "+sessionStyles[0])
}

func awaitIndexes(ctx context.Context, node *postgres) error {
	return awaitNoRows(ctx, node, "walle.indexes where state <> 'ready'")
}

func awaitNoRows(ctx context.Context, node *postgres, from string) error {
	for range 3000 {
		rows, err := node.rows(ctx, "select pg_sleep(0.02) from "+from+" limit 1")
		if err != nil || len(rows) == 0 {
			return err
		}
	}
	return fmt.Errorf("there are still rows in %s", from)
}

// archive moves all rows to the archive. Then it adds some rows that stay on the node, and creates an index, which has
// to read both kinds of rows.
func (c *indexedCase) archive(ctx context.Context, node *postgres, run func(sql string) error) error {
	if err := run("alter stream " + c.name + " set (local_retention = '1s')"); err != nil {
		return err
	}
	if err := awaitNoRows(ctx, node, fmt.Sprintf("walle.streams where name = '%s' and first_local_entry_id <= %d", c.name, c.rows)); err != nil {
		return err
	}
	if err := run("alter stream " + c.name + " set (local_retention = '1h')"); err != nil {
		return err
	}
	if sql, rows := c.insert(); run(sql) == nil {
		c.rows += rows
	}
	if x, sql := c.index(); run(sql) == nil {
		c.indexes = append(c.indexes, x)
	}
	return nil
}

// compareIndexed compares the answer of a plain scan with the answers that use indexes. It skips the query if the scan
// fails, because an index may avoid the entry that causes the error.
func (w *worker) compareIndexed(ctx context.Context, n int64, sql string, sessions []*postgres) (err error) {
	var d difference
	if d.theirs, err = sessions[0].ask(ctx, sql); err != nil || d.theirs.code != "" {
		w.found.ran(false)
		return err
	}
	for _, s := range sessions[1:] {
		if d.ours, err = s.ask(ctx, sql); err != nil {
			return err
		}
		if d.kind = d.classify(false); d.kind != same {
			w.found.add(nil, n, queryNode("with and without indexes", sql), d)
			return nil
		}
	}
	w.found.ran(true)
	return nil
}

// build creates the stream, its rows and its indexes.
func (c *indexedCase) build(run func(sql string) error) error {
	definitions := "k int, id int"
	for i := range 4 {
		t := pick(c.generator, slices.Concat(indexFamilies...))
		c.columns = append(c.columns, column{fmt.Sprint("c", i), t})
		if c.chance(60) {
			c.scattered[c.columns[i].name] = fmt.Sprintf("case when n %% %d > 0 then (%s)::%s end",
				pick(c.generator, []int{2, 90, 3000, 20_000}), pick(c.generator, scatteredValues[t]), strings.TrimSuffix(datum.FormatType(t, -1), "(1)"))
		}
		definitions += fmt.Sprintf(", c%d %s", i, strings.TrimSuffix(datum.FormatType(t, -1), "(1)"))
	}
	create := "create stream " + c.name + " (" + definitions + ") with (key = 'k', members = 'n1'); claim stream " + c.name
	c.id = "g"
	if c.chance(40) {
		create = "create table " + c.name + " (" + definitions + ", primary key (id), unique (k, id)) with (members = 'n1')"
		c.id = pick(c.generator, []string{"g", "-g", "g # 5", "g * 7919 % 10007", "case when g % 300 = 0 then 9000 - g else g end"})
		c.indexes = []indexedValue{{"id", "true", datum.Int4OID}, {"k", "true", datum.Int4OID}}
		if c.chance(40) {
			create = "create table " + c.name + " (" + definitions + ", u uuid primary key default gen_random_uuid(), unique (k, id))" +
				" with (members = 'n1')"
			c.indexes[0] = indexedValue{"u", "true", datum.UUIDOID}
		}
	}
	if err := run(create); err != nil {
		return err
	}
	for attempt := 0; c.rows < rowsOfCase || len(c.indexes) < indexesOfCase; attempt++ {
		if attempt == 1000 {
			return errors.New("the node refuses all rows or all indexes")
		}
		if sql, rows := c.insert(); c.rows < rowsOfCase && run(sql) == nil {
			c.rows += rows
		}
		if x, sql := c.index(); c.rows >= rowsOfCase && run(sql) == nil {
			c.indexes = append(c.indexes, x)
		}
	}
	return run(fmt.Sprintf("trim stream %s to %d", c.name, 1+c.rng.IntN(2)*c.rng.IntN(600)))
}

// insert returns a run of rows in which each column has a usual value and a rare one, so that blocks differ. In a
// scattered column, the usual value differs from row to row.
func (c *indexedCase) insert() (sql string, rows int) {
	rows, sql = 1+c.rng.IntN(500), "insert into "+c.name+" select g % 97, "+c.id
	for _, col := range c.columns {
		usual, every := pick(c.generator, literals[col.t]), pick(c.generator, []int{3, 50, 700})
		if value, ok := c.scattered[col.name]; ok {
			usual, every = value, 700
		}
		sql += fmt.Sprintf(", case when g %% %d = 0 then %s else %s end", every, pick(c.generator, literals[col.t]), usual)
	}
	return sql + fmt.Sprintf(" from (select g, g * 4001 %% 10007 from generate_series(%d, %d) g) s (g, n)", c.rows+1, c.rows+rows), rows
}

func (c *indexedCase) index() (x indexedValue, sql string) {
	col := pick(c.generator, c.columns)
	x = indexedValue{col.name, "true", col.t}
	for tries := 20 * c.rng.IntN(2); tries > 0; tries-- {
		t := pick(c.generator, slices.Concat(indexFamilies...))
		if e := c.expr(t, 1+c.rng.IntN(2)).String(); strings.Contains(e, col.name) {
			x.sql, x.t = "("+e+")", t
		}
	}
	sql = "create index on " + c.name + " using " + pick(c.generator, []string{"btree", "btree", "hash", "brin"}) + " (" + x.sql + ")"
	if c.chance(25) {
		x.where = pick(c.generator, []string{"k < 40", "id > 900 and k <> 3", "(" + c.expr(datum.BoolOID, 1).String() + ")"})
		sql += " where " + x.where
	}
	return x, sql
}

// value returns a literal of a type like that of x, or the value that x has in some row.
func (c *indexedCase) value(x indexedValue) string {
	t := x.t
	if c.chance(30) {
		t = pick(c.generator, indexFamilies[slices.IndexFunc(indexFamilies, func(f []datum.OID) bool { return slices.Contains(f, t) })])
	}
	if c.chance(50) {
		return "(" + pick(c.generator, literals[t]) + ")"
	}
	return fmt.Sprintf("(select %s from %s where entry_id = %d)::%s", x.sql, c.name, c.keptID(), datum.FormatType(t, -1))
}

func (c *indexedCase) keptID() int { return 601 + c.rng.IntN(c.rows-600) }

func (c *indexedCase) condition(depth int) string {
	x := pick(c.generator, c.indexes)
	switch roll := c.rng.IntN(16); {
	case roll < 5 && depth > 0:
		return "(" + c.condition(depth-1) + pick(c.generator, []string{" and ", " or ", " or ", " and not "}) + c.condition(depth-1) + ")"
	case roll == 5:
		return pick(c.generator, []string{"k = 5", "k in (1, 50)", fmt.Sprint("entry_id > ", c.keptID())})
	case roll == 6:
		return x.sql + pick(c.generator, []string{" is null", " is not null"})
	case roll > 12 && slices.Contains(indexFamilies[1], x.t):
		return fmt.Sprintf("%s like left(%s, %d) || '%s'", x.sql, pick(c.generator, literals[x.t]), c.rng.IntN(4),
			pick(c.generator, []string{"%", "_%", ""}))
	case roll == 7:
		return x.sql + " in (" + c.value(x) + ", " + c.value(x) + ")"
	case roll == 8:
		return x.sql + " between " + c.value(x) + " and " + c.value(x)
	case roll == 9:
		return fmt.Sprintf("%s in (select %[1]s from %s where entry_id in (%d, %d))", x.sql, c.name, c.keptID(), c.keptID())
	}
	return x.sql + c.operator() + c.value(x)
}

func (c *indexedCase) operator() string {
	return pick(c.generator, []string{" = ", " = ", " = ", " < ", " <= ", " > ", " >= "})
}

func (c *indexedCase) query() string {
	if c.chance(40) {
		return strings.ReplaceAll(c.orderedQuery(), "from @", "from "+c.name)
	}
	x := pick(c.generator, c.indexes)
	where := " where " + pick(c.generator, []string{x.where, x.where, "true"})
	from, few := " from "+c.name+where, "(values ("+c.value(x)+"), ("+c.value(x)+")) few (v)"
	const total = "select count(*), sum(id)"
	switch c.rng.IntN(10) {
	case 0, 1:
		order := pick(c.generator, []string{"", " desc", " nulls first", " desc nulls last"})
		return fmt.Sprintf("select id%s and %s order by %s%s, id limit %d",
			from, pick(c.generator, []string{"true", x.sql + " is not null", c.condition(0)}), x.sql, order, pick(c.generator, []int{1, 20, 400}))
	case 2:
		return total + " from " + few + pick(c.generator, []string{" join ", " left join "}) + c.name + " on " + x.sql + c.operator() + "v" + where
	case 3:
		return "select (select sum(id)" + from + " and " + x.sql + c.operator() + "v) from " + few
	case 4:
		return total + from + " and " + x.sql + " = (select " + pick(c.generator, []string{"min(", "max("}) + x.sql + ")" + from + ")"
	case 5:
		return total + from + " and " + x.sql + " in (select unnest(array[min(" + x.sql + "), max(" + x.sql + ")])" + from + ")"
	case 6:
		return "select id" + from + " and " + c.condition(1) + " order by entry_id desc limit 5 offset 2"
	}
	return total + from + " and " + c.condition(2)
}
