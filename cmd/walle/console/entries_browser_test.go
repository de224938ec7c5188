//go:build browser

package console

import (
	"fmt"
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
	u.sql("DROP STREAM visits CASCADE")
}
