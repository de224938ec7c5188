package roundtrip

import (
	"bytes"
	"fmt"
	"slices"
)

// A wayOut reads the relation, and compares what it gets with the model.
type wayOut struct {
	name  string
	check func(t *trip)
	fits  func(kind) bool // nil: every kind
	limits
}

var sqlWaysOut = []*wayOut{
	{name: "a scan", check: scanAll},
	{name: "a scan of some columns, backwards", check: scanBackwards},
	{name: "a sort", check: selecting("SELECT %s FROM %s ORDER BY -entry_id DESC")},
	{name: "DISTINCT ON", check: selecting("SELECT DISTINCT ON (-entry_id) %s FROM %s, (VALUES (2), (1)) AS v(n) ORDER BY -entry_id DESC, n")},
	{name: "a join", check: selecting("SELECT %s FROM (SELECT -entry_id AS n FROM %s) AS ids JOIN %[2]s ON n = -entry_id ORDER BY n DESC")},
	{name: "WITH", check: selecting("WITH kept AS MATERIALIZED (SELECT %s FROM %s) TABLE kept")},
	{name: "a window", check: throughWindow},
	{name: "a cursor", check: fetching("SELECT * FROM %s")},
	{name: "a look-up by id", check: func(t *trip) { lookUp(t, t.ids) }},
	{name: "a look-up by key", check: func(t *trip) { lookUp(t, t.keyColumn) }, fits: kind.hasKey},
	{name: "a look-up by index", check: lookUpByIndex, limits: limits{rarity: 10}},
	{name: "COPY TO text", check: textFormat.check},
	{name: "COPY TO csv", check: csvFormat.check},
	{name: "COPY TO csv with quotes", check: quotedFormat.check},
	{name: "COPY TO binary", check: binaryFormat.check},
	{name: "COPY TO lines", check: copyLines},
	{name: "TAIL STREAM", check: fetching("TAIL STREAM %s FROM 1")},
	{name: "tail()", check: func(t *trip) { t.expectAll(t.reader.query("SELECT * FROM tail('%s', 1) LIMIT %d", t.name, t.rows)) }},
	{name: "walle.read()", check: readPages},
	{name: "a consumer", check: consume, limits: limits{rarity: 3}},
	{name: "a worker", check: work, limits: limits{rarity: 3}},
}

func scanAll(t *trip) { t.expectAll(t.reader.query("SELECT * FROM %s", t.name)) }

func (t *trip) someColumns() []*column { return shuffled(t.dice, t.columns)[t.IntN(len(t.columns)):] }

func scanBackwards(t *trip) {
	columns := t.someColumns()
	res := t.reader.query("SELECT %s FROM %s ORDER BY entry_id DESC", listOf(columns), t.name)
	slices.Reverse(res.rows)
	t.expect(res, columns, t.rowsFrom(0))
}

// selecting returns a way out that runs a query which buffers rows, in memory or in files. The format string gets two
// arguments: the columns and the relation.
func selecting(format string) func(*trip) {
	return func(t *trip) {
		t.reader.exec("SET work_mem = '%s'", pick(t.dice, "64kB", "64MB"))
		t.expectAll(t.reader.query(format, listOf(t.columns), t.name))
	}
}

func throughWindow(t *trip) {
	next := joined(t.columns, ", ", func(c *column) string { return fmt.Sprintf("lead(%s) OVER w AS %[1]s", c.name) })
	res := t.reader.query("SELECT %s FROM %s WINDOW w AS (ORDER BY entry_id) LIMIT %d", next, t.name, t.rows-1)
	t.expect(res, t.columns, t.rowsFrom(1))
}

// gather reads pages until it has as many rows as the relation, or a page is empty. All pages must have the same
// format.
func (t *trip) gather(page func(have int) result) (res result) {
	for len(res.rows) < t.rows {
		more := page(len(res.rows))
		res.extend(more)
		if more.rows == nil {
			break
		}
	}
	return res
}

func fetching(format string) func(*trip) {
	return func(t *trip) {
		t.reader.exec("BEGIN")
		t.reader.exec("DECLARE pages CURSOR FOR "+format, t.name)
		t.expectAll(t.gather(func(have int) result {
			return t.reader.query("FETCH %d FROM pages", 1+t.IntN(t.rows-have))
		}))
		t.reader.exec("COMMIT")
	}
}

func lookUp(t *trip, c *column) {
	keys := mapped(make([]int, pick(t.dice, 1, 3, 100)), func(int) value { return pick(t.dice, c.values...) })
	rows := filtered(t.rowsFrom(0), func(i int) bool {
		return c.values[i] != nil && slices.ContainsFunc(keys, func(key value) bool { return key != nil && bytes.Equal(key, c.values[i]) })
	})
	res := t.reader.query("SELECT * FROM %s WHERE %s IN (%s) ORDER BY entry_id", t.name, c.name, joined(keys, ", ", literal))
	t.expect(res, t.columns, rows)
}

// lookUpByIndex looks rows up through a new index. It needs a column whose equal values have equal texts, and adds
// columns until there is one.
func lookUpByIndex(t *trip) {
	columns := filtered(t.columns, func(c *column) bool { return c.typ.key != noKey && (c != t.ballast || t.bytes) })
	if columns == nil {
		t.define("ALTER %s %s %s", t.noun(), t.name, addColumn(t.dice, t.relation, nil))
		lookUpByIndex(t)
		return
	}
	c := pick(t.dice, columns...)
	t.define("CREATE INDEX ON %s (%s)", t.name, c.name)
	t.reader.await("SELECT bool_and(state = 'ready') FROM walle.indexes WHERE stream = '%s'", t.name)
	lookUp(t, c)
}

func (f copyFormat) check(t *trip) {
	source, columns := t.name, t.columns
	if t.bytes || t.oneIn(2) {
		columns = t.someColumns()
		source = fmt.Sprintf(pick(t.dice, "%s (%s)", "(SELECT %[2]s FROM %[1]s)"), t.name, listOf(columns))
	}
	t.expectBytes(t.reader.exec("COPY %s TO STDOUT (%s)", source, f.options).copied, f.write(stored(columns, t.rowsFrom(0))))
}

func copyLines(t *trip) {
	c := pick(t.dice, t.columns...)
	rows := filtered(t.rowsFrom(0), func(i int) bool { return fitsLine(c.typ, c.values[i]) })
	ids := braced(mapped(rows, func(i int) string { return string(t.ids.values[i]) }))
	res := t.reader.exec("COPY (SELECT %s FROM %s WHERE entry_id = ANY ('%s')) TO STDOUT (FORMAT lines)", c.name, t.name, ids)
	t.expectBytes(res.copied, stored([]*column{c}, rows).lines())
}

func readPages(t *trip) {
	var position value
	t.expectAll(t.gather(func(int) result {
		page := t.reader.query("SELECT * FROM walle.read('%s', after => %s) WHERE entry_id IS NOT NULL", t.name, literal(position))
		for _, next := range page.values("next_position") {
			position = next
		}
		return page
	}))
}

// withConsumer creates a consumer with the relation's name, and calls the given function while that consumer exists.
func (t *trip) withConsumer(options string, use func()) {
	t.define("CREATE CONSUMER %s ON %[1]s WITH (lease = '1min', %s)", t.name, options)
	use()
	t.define("DROP CONSUMER %s", t.name)
}

// forWorkers are the options of a consumer that delivers each entry once, and does not wait for earlier ones of its key.
const forWorkers = "readers = 'any', ordered = false, timeout = '10min'"

func consume(t *trip) {
	t.withConsumer("readers = 'one'", func() {
		t.reader.exec("CLAIM CONSUMER %s", t.name)
		t.expectAll(t.gather(func(have int) result {
			page := t.reader.query("RECEIVE FROM %s LIMIT 10000 WAIT '1min'", t.name)
			t.reader.exec("ACK CONSUMER %s TO %d", t.name, have+len(page.rows))
			return page
		}))
		t.reader.exec("RELEASE CONSUMER %s", t.name)
	})
}

func work(t *trip) {
	columns, list := t.columns, ""
	if t.oneIn(2) {
		columns = t.someColumns()
		list = listOf(columns) + ", delivery.receipt"
	}
	t.withConsumer(forWorkers, func() {
		res := t.gather(func(int) result {
			page := t.reader.query("RECEIVE %s FROM %s LIMIT 10000 WAIT '1min'", list, t.name)
			t.reader.exec("ACK CONSUMER %s RECEIPTS '%s'", t.name, braced(mapped(page.values("receipt"), arrayElement)))
			return page
		})
		t.expect(res, columns, t.rowsFrom(0))
	})
}
