//go:build browser

package console

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// These tests compare what the console shows and exports with the text that psql gets for a query.

// selected returns the rows of a query, with "|" between their values.
func (u user) selected(sql string) (lines []string) {
	u.Helper()
	result := u.writer.PgConn().ExecParams(u.Context(), sql, nil, nil, nil, nil).Read()
	must(u.T, result.Err)
	for _, row := range result.Rows {
		values := make([]string, len(row))
		for i, value := range row {
			values[i] = string(value)
		}
		lines = append(lines, strings.Join(values, "|"))
	}
	return lines
}

// shownRows is like selected, for the table of entries. It leaves out term and appended_at.
const shownRows = `[...document.querySelectorAll("#entries tr[data-key]")].map(r =>
	[r.dataset.key, ...[...r.cells].slice(3).map(c => c.querySelector(".line")?.textContent ?? "")].join("|"))`

// seeRows waits until the table of entries equals the result of a query.
func (u user) seeRows(sql string) {
	u.Helper()
	u.until(`%s.join("\n") == %q`, shownRows, strings.Join(u.selected(sql), "\n"))
}

// seePages goes from the present page to the last, and compares the rows of all with the result of a query.
func (u user) seePages(sql string) {
	u.Helper()
	var got []string
	for {
		u.until(`$("#entries [rel=next]") && !window.left`)
		rows, err := chromedp.Run(u.tab, chromedp.Evaluate[[]string](shownRows))
		must(u.T, err)
		got = append(got, rows...)
		last, err := chromedp.Run(u.tab, chromedp.Evaluate[bool](`window.left = true, document.querySelector("[rel=next]").hidden`))
		must(u.T, err)
		if last {
			break
		}
		u.press("#entries [rel=next]")
	}
	if want := u.selected(sql); !slices.Equal(got, want) {
		u.Errorf("the pages have %q\nwant %q", got, want)
	}
}

// exported returns the answer to the request that the button CSV would send.
func (u user) exported() string {
	u.Helper()
	const script = `fetch("/export?" + new URLSearchParams(new FormData(document.getElementById("export"),
		document.querySelector("[value=csv]")))).then(response => response.text())`
	text, err := chromedp.Run(u.tab, chromedp.Evaluate[string](script, func(p *runtime.EvaluateParams) { p.AwaitPromise = new(true) }))
	must(u.T, err)
	return text
}

// seeExport compares an export of the stream visits with its entries that meet a condition.
func (u user) seeExport(condition string) {
	u.Helper()
	u.sql("SET TimeZone = 'UTC'")
	lines := u.selected(`SELECT format('%s,%s,"%s",%s,"%s"', entry_id, term, appended_at, n, path) FROM visits WHERE ` + condition)
	want := `"entry_id","term","appended_at","n","path"` + "\r\n" + strings.Join(lines, "\r\n") + "\r\n"
	if got := u.exported(); got != want {
		u.Errorf("the export has %d lines: %.300q\nwant %d: %.300q", strings.Count(got, "\n"), got, len(lines)+1, want)
	}
}

func insertVisits(from, to int) string {
	return fmt.Sprintf("INSERT INTO visits SELECT i, '/' || i FROM generate_series(%d, %d) i", from, to)
}

const createVisits = "CREATE STREAM visits (n int, path text) WITH (writers = 'any')"

// The page that a user is on must not narrow an export or a new search.
func testExport(u user) {
	u.sql(createVisits, insertVisits(1, 502))
	u.open("/stream", "stream", "visits")
	for _, first := range []int{502, 452} {
		u.seeEntries(first, first-49)
		u.keys("n")
	}
	u.seeEntries(402, 353)
	u.seeExport("true ORDER BY entry_id DESC")
	u.fill("[name=where]", "n > 450")
	u.seeExport("n > 450 ORDER BY entry_id DESC") // before the search is sent
	u.press(".search button")
	u.seeEntries(502, 453)

	u.open("/stream", "stream", "visits", "start", "400", "order", "oldest")
	u.seePages("SELECT entry_id, n, path FROM visits WHERE n >= 400 ORDER BY entry_id")
	u.seeExport("n >= 400 ORDER BY entry_id")
	u.sql("DROP STREAM visits")
}

// Follow must not lose an entry of a burst, or put the entries of two streams into one table.
func testFollowBursts(u user) {
	const newest = "SELECT entry_id, n, path FROM visits ORDER BY entry_id DESC LIMIT 300"
	u.sql(createVisits, insertVisits(1, 2))
	u.open("/stream", "stream", "visits")
	u.seeRows(newest)
	u.keys("f")
	for _, burst := range []span{{3, 122}, {123, 422}} {
		u.sql(insertVisits(int(burst.From), int(burst.To)))
		u.seeRows(newest)
		u.until(`!$(".passed")`)
	}
	u.sql(insertVisits(423, 742))
	u.seeRows(newest)
	u.see(".passed", "entries 423 to 442")
	u.sql("ALTER STREAM visits ADD COLUMN note text", "INSERT INTO visits VALUES (0, '', 'new')")
	u.see("#entries thead", "note")
	u.see("#entries [data-key='743']", "new")
	u.until(`!$(".passed")`)
	u.keys("f")
	u.sql("ALTER STREAM visits ADD COLUMN tag text", insertVisits(744, 1243))
	u.keys("f")
	u.see(".passed", "entries 744 to 943")
	u.seeEntries(1243, 944)

	u.sql("DROP STREAM visits", createVisits, insertVisits(1001, 1040))
	u.seeRows(newest)
	u.keys("f") // so that no poll sees the next stream before it is longer than this one
	u.sql("DROP STREAM visits", createVisits, insertVisits(2001, 2045))
	u.keys("f")
	u.seeRows(newest)
	u.sql(insertVisits(2046, 2400))
	u.seeRows(newest)
	u.keys("f")
	u.seePages("SELECT entry_id, n, path FROM visits ORDER BY entry_id DESC")

	u.open("/stream", "stream", "visits")
	u.seeEntries(400, 351)
	u.sql(insertVisits(2401, 2410), "TRIM STREAM visits TO 406")
	u.keys("f")
	u.seeRows(newest)
	u.see(".passed", "entries 401 to 405", "trimmed")
	u.sql("DROP STREAM visits")
}

// Follow names the entries that it passes over in a stream that was empty, and no others.
func testFollowEmpty(u user) {
	u.sql(createVisits)
	for _, burst := range []span{{1, 500}, {501, 1000}} {
		u.open("/stream", "stream", "visits")
		u.see("#entries", "The stream is empty")
		u.keys("f")
		u.sql(insertVisits(int(burst.From), int(burst.To)))
		u.seeEntries(int(burst.To), int(burst.To)-299)
		u.see(".passed", fmt.Sprintf("entries %d to %d.", burst.From, burst.To-300))
		u.sql(fmt.Sprint("TRIM STREAM visits TO ", burst.To+1))
	}
	u.open("/stream", "stream", "visits")
	u.see("#entries", "The stream is empty")
	u.sql(insertVisits(1001, 1010), "TRIM STREAM visits TO 1011")
	u.keys("f")
	u.see(".passed", "entries 1001 to 1010", "They were trimmed")
	u.sql("DROP STREAM visits")
}

// Values are those of psql, and a search takes what the page shows.
func testExactValues(u user) {
	u.sql("CREATE STREAM hosts (name text, address inet, code char(4), up bool) WITH (writers = 'any', key = 'name')",
		"INSERT INTO hosts VALUES ('a', '10.0.0.1', 'x', true)", "INSERT INTO hosts VALUES ('b', '10.0.0.0/8', NULL, NULL)",
		"SET TimeZone = 'UTC'")
	u.open("/stream", "stream", "hosts", "start", "1d")
	u.seeRows("SELECT entry_id, version, name, address, code, up FROM hosts ORDER BY entry_id DESC")
	u.until(`$$("#entries .null").length == 2`)
	u.until(`($("[name=start]").value = $("[data-key='1']").cells[2].innerText), true`)
	u.press(".search button")
	u.seeEntries(1, 1)
	u.open("/stream", "stream", "hosts", "start", "0s")
	u.see("#entries", "No entry matches")

	u.open("/stream", "stream", "hosts", "where", "O'Neil")
	u.see("#entries", "No entry has this key")
	u.open("/stream", "stream", "hosts", "where", "entry_id = 1) OR (entry_id = 2")
	u.see("#entries", "42601")
	u.sql("DROP STREAM hosts")
}

// The values of a dropped column must not come back under its name, in a console that has shown them.
func testReusedName(u user) {
	u.sql("CREATE TABLE referrals (n int, ref text)", "INSERT INTO referrals VALUES (1, 'former')")
	u.open("/stream", "stream", "referrals")
	u.see("#entries", "former")
	u.sql("ALTER TABLE referrals DROP ref, ADD ref text DEFAULT 'missing'", "INSERT INTO referrals VALUES (2, 'present')")
	u.open("/stream", "stream", "referrals")
	u.see("#entries", "missing", "present")
	u.until(`!document.body.innerText.includes("former")`)
	if text := u.exported(); strings.Contains(text, "former") || !strings.Contains(text, "missing") {
		u.Errorf("the export is %q", text)
	}
	u.sql("DROP TABLE referrals")
}

// A key can be quoted as in SQL, and the page says so. It also says what it has taken a time to mean.
func testSearchHints(u user) {
	u.sql("CREATE STREAM firms (name text, note text) WITH (writers = 'any', key = 'name')", "SET TimeZone = 'UTC'",
		"INSERT INTO firms (name) VALUES ('O''Neil'), ('Note and Co')")
	u.open("/stream", "stream", "firms", "where", "'O''Neil'")
	u.seeEntries(1, 1)
	u.open("/stream", "stream", "firms", "where", "Note and Co")
	u.see("#entries .problem", "put it in quotes: 'Note and Co'")
	u.shoot("entries-key-hint")
	u.open("/stream", "stream", "firms", "where", "'Note and Co'")
	u.seeEntries(2, 2)

	day := u.selected("SELECT max(appended_at)::date FROM firms")[0]
	u.open("/stream", "stream", "firms", "start", day)
	u.seeEntries(2, 1)
	u.see(".meaning", "until "+day+" 23:59:59")
	u.open("/stream", "stream", "firms", "start", "2020-01-31")
	u.see("#entries", "until 2020-01-31", "No entry matches")
	u.look("entries-until")
	u.press(".meaning a")
	u.seeEntries(1, 2)
	u.sql("DROP STREAM firms")
}

// runScript runs a script with writes allowed, and waits for its tags. One that was rolled back has a "-" before it.
func (u user) runScript(sql, tags string) {
	u.Helper()
	u.open("/sql")
	u.until(`$("[name=write]").checked = true`)
	u.fill("textarea", sql)
	u.press(".editor button")
	u.until(`!$("#result .empty") && $$("#result .done, #result .undone").map(e =>
		e.innerText.trim().replace(/^(.*) was rolled back.$/, "-$1")) == %q`, tags)
}

// The SQL page shows as done exactly what the cluster has kept.
func testRollbacks(u user) {
	u.sql(createVisits)
	insert := func(n int) string { return insertVisits(n, n) + ";" }
	const ddl = "CREATE TABLE gone (n int); CREATE USER ghost; GRANT SELECT ON visits TO ghost; REVOKE ALL ON visits FROM ghost;"
	u.runScript(ddl+"SELECT 1; SELECT 1 / 0", "-CREATE TABLE,-CREATE ROLE,-GRANT,-REVOKE,SELECT 1")
	u.shoot("sql-rolled-back")
	for _, run := range []struct{ sql, tags string }{
		{insert(-1) + "ROLLBACK;" + insert(1), "-INSERT 0 1,ROLLBACK,INSERT 0 1"},
		{"BEGIN;" + insert(2) + "SAVEPOINT a;" + insert(-2) + "SAVEPOINT b;" + insert(-3) + "RELEASE b; ROLLBACK TO a;" + insert(3) + "END",
			"BEGIN,INSERT 0 1,SAVEPOINT,-INSERT 0 1,SAVEPOINT,-INSERT 0 1,RELEASE,ROLLBACK,INSERT 0 1,COMMIT"},
		{"BEGIN ISOLATION LEVEL SERIALIZABLE;" + insert(4) + "COMMIT AND CHAIN;" + insert(-4) + "SELECT 1 / 0",
			"BEGIN,INSERT 0 1,COMMIT,-INSERT 0 1"},
		{insert(-5) + "BEGIN; CREATE TABLE gone (n int)", "-INSERT 0 1,BEGIN,-CREATE TABLE"},
		{insert(5) + "CREATE STREAM kept;" + insert(-6) + "SELECT 1 / 0", "INSERT 0 1,CREATE STREAM,-INSERT 0 1"},
		{insert(6) + "RESET ALL; COMMIT; BEGIN READ WRITE;" + insert(-7) + "ROLLBACK",
			"INSERT 0 1,RESET,COMMIT,BEGIN,-INSERT 0 1,ROLLBACK"},
		{"DISCARD ALL; SET TRANSACTION READ WRITE;" + insert(-8) + "ROLLBACK",
			"DISCARD ALL,SET,-INSERT 0 1,ROLLBACK"},
		{"PREPARE p AS " + insert(-9) + "EXECUTE p; ROLLBACK", "PREPARE,-INSERT 0 1,ROLLBACK"},
		{insert(7) + "CLAIM STREAM nowhere", "INSERT 0 1"},
		{"SELECT generate_series(1, 1001);" + insertVisits(8, 8) + " RETURNING n", "SELECT 1001,INSERT 0 1"},
	} {
		u.runScript(run.sql, run.tags)
	}
	u.see("#result", "Only the first 1000 rows", "Its rows are not shown")
	got := u.selected(`SELECT string_agg(n::text, ' ' ORDER BY entry_id), to_regclass('gone'), to_regrole('ghost') FROM visits`)
	if want := "1 2 3 4 5 6 7 8||"; got[0] != want {
		u.Errorf("the cluster has %q, want %q", got[0], want)
	}
	u.sql("DROP STREAM visits", "DROP STREAM kept")
}

// The SQL page must not show success for rows that are gone, append them twice, or forget its statement.
func testWrites(u user) {
	u.sql(createVisits)
	u.open("/sql")
	u.until(`$("[name=write]").checked = true`)
	for _, run := range []struct{ sql, done, undone string }{
		{insertVisits(1, 1) + "; SELECT 1 / 0", "", "INSERT 0 1 was rolled back."},
		{insertVisits(2, 3) + "; COMMIT; BEGIN; " + insertVisits(4, 6), "INSERT 0 2,COMMIT,BEGIN", "INSERT 0 3 was rolled back."},
	} {
		u.fill("textarea", run.sql)
		u.press(".editor button")
		u.see("#result", run.undone)
		u.until(`$$("#result .done").map(e => e.innerText) == %q`, run.done)
	}

	u.fill("textarea", insertVisits(7, 7))
	click := `$(".editor button").dispatchEvent(new MouseEvent("click", { detail: %d, bubbles: true, cancelable: true })) || true`
	u.until(click, 1)
	u.see("#result .done", "INSERT 0 1")
	u.until(click, 2)
	u.until(`!$("[aria-busy]")`)
	if got := u.selected("SELECT n FROM visits"); !slices.Equal(got, []string{"2", "3", "7"}) {
		u.Errorf("the stream has %q", got)
	}
	u.do(chromedp.Reload())
	u.until(`$("textarea").value == %q && !$("[name=write]").checked`, insertVisits(7, 7))
	u.sql("DROP STREAM visits")
}

// A consumer's page reaches all of its deliveries.
func testManyDeliveries(u user) {
	u.sql(createVisits, insertVisits(1, 25), "CREATE CONSUMER counter ON visits WITH (readers = 'any', timeout = '10min')")
	for received := 0; received < 25; {
		received += len(u.selected("RECEIVE FROM counter LIMIT 25 WAIT '1min'"))
	}
	u.open("/consumer", "consumer", "counter")
	u.see("#deliveries tbody tr:last-child td", "20")
	u.press("#deliveries [rel=next]")
	u.until(`$$("#deliveries tbody tr").map(r => r.dataset.key) == "21,22,23,24,25" && !$("#deliveries [rel=next]")`)
	u.until(`!$(".loading") && $("#deliveries tbody").getBoundingClientRect().bottom <= innerHeight`)
	u.sql("DROP STREAM visits CASCADE")
}

// A consumer's page counts all entries behind a parked one, and says why it shows no error.
func testParked(u user) {
	u.sql("CREATE STREAM parcels (depot text) WITH (writers = 'any', key = 'depot')",
		"INSERT INTO parcels (depot) SELECT 'north' FROM generate_series(1, 500)",
		"CREATE CONSUMER courier ON parcels WITH (readers = 'any')", "CREATE ROLE guest", "GRANT SELECT ON parcels TO guest")
	park := func(clause string) {
		u.sql("PARK CONSUMER courier RECEIPTS '{" + u.selected("RECEIVE delivery.receipt FROM courier WAIT '1min'")[0] + "}' " + clause)
	}
	park("")
	u.open("/consumer", "consumer", "courier")
	u.see("#summary", "1 parked", "Waiting 0", "fails 499 entries wait behind a parked one")
	u.see("#parked", "No error was given")
	u.sql("INSERT INTO parcels (depot) VALUES ('south'), ('west')")
	park("ERROR 'no such street'")
	u.see("#summary", "Waiting 1", "About 499 entries wait")

	cluster, err := DemoConfig([]string{u.nodes.cluster.Nodes[0].SQL})
	must(u.T, err)
	cluster.ConnectTimeout, cluster.RuntimeParams["role"] = *patience, "guest"
	guest, err := Start(u.Context(), Config{Listen: DefaultListen, Cluster: cluster, Out: io.Discard})
	must(u.T, err)
	defer guest.Close()
	u.do(chromedp.Navigate(guest.Link()))
	u.do(chromedp.Navigate("http://" + guest.guard.address + link("/consumer", "consumer", "courier")))
	u.see("#parked [data-key='501']", "Your role may not see errors")
	u.shoot("consumer-guest")
	u.sql("GRANT USAGE ON CONSUMER courier TO guest")
	u.see("#parked", "no such street")
	u.open("/sql")
	u.sql("DROP STREAM parcels CASCADE", "DROP ROLE guest")
}

// After a restart, a consumer's page explains the workers that still have entries. It ends the session of the world's writer.
func testSilentWorkers(u user) {
	startAll := func() {
		for _, name := range u.nodes.Names() {
			if !u.nodes.Running(name) {
				must(u.T, u.nodes.Start(u.Context(), name))
			}
		}
	}
	startAll()
	u.writer = u.nodes.connect(u.T, 2)
	u.sql("SET append_timeout = '1min'", "CREATE CONSUMER counter ON visits WITH (readers = 'any', timeout = '10min')",
		"RECEIVE FROM counter LIMIT 3 WAIT '1min'")
	for _, name := range u.nodes.Names() {
		must(u.T, u.nodes.Stop(name))
	}
	startAll()
	u.open("/consumer", "consumer", "counter")
	u.see("#summary", "Workers silent")
	u.see("#deliveries", "have not called since", "shop")
	u.shoot("consumer-restarted")
}
