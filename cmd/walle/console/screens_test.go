//go:build browser

package console

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/walle-log/walle/internal/launch"
)

func TestBrowser(t *testing.T) {
	w := newWorld(t)
	w.run(t, "link", testLink)
	w.run(t, "streams", testStreams)
	w.run(t, "entries", testEntries)
	w.run(t, "events", testEvents)
	w.run(t, "details", testDetails)
	w.run(t, "consumers", testConsumers)
	w.run(t, "workers", testWorkers)
	w.run(t, "urgency", testUrgency)
	w.run(t, "leaders", testLeaders)
	w.run(t, "roles", testRoles)
	w.run(t, "SQL", testSQLPage)
	w.run(t, "overview", testOverview)
	w.run(t, "markup", testMarkup)
	w.run(t, "control characters", testControlCharacters)
	w.run(t, "other origins", testOtherOrigins)
	w.run(t, "exact values", testExactValues)
	w.run(t, "reused name", testReusedName)
	w.run(t, "search hints", testSearchHints)
	w.run(t, "export", testExport)
	w.run(t, "writes", testWrites)
	w.run(t, "rollbacks", testRollbacks)
	w.run(t, "many deliveries", testManyDeliveries)
	w.run(t, "commands", testCommands)
	w.run(t, "parked", testParked)
	w.run(t, "empty stream", testFollowEmpty)
	w.run(t, "bursts", testFollowBursts)
	w.run(t, "live tail", testLiveTail)
	w.run(t, "hung node", testHungNode)
	w.run(t, "no majority", testNoMajority)
	w.run(t, "silent workers", testSilentWorkers)
}

// Only the link admits a browser, and an empty cluster says what to do next.
func testLink(u user) {
	u.open("/streams")
	u.see("main", "The console needs its link")
	u.look("locked")
	u.do(chromedp.Navigate(u.console.Link()))
	u.see("#streams", "No streams yet")
	u.until(`location.search == "" && document.cookie == ""`)
	u.shoot("empty")
}

// Streams are listed with their leaders and copies, and found by name, with the keyboard alone.
func testStreams(u user) {
	u.sql(
		"CREATE STREAM orders (customer text, amount numeric(10,2), doc jsonb) WITH (key = 'customer', retention = '7d')",
		"CREATE STREAM audit_log", "CREATE STREAM payments WITH (writers = 'any')",
		"CLAIM STREAM orders WITH (writer = 'shop-1')", insertOrders(1, 77), "RELEASE STREAM orders",
		"CLAIM STREAM orders WITH (writer = 'shop-2', lease = '10min')", insertOrders(78, 3000),
		"CLAIM STREAM audit_log WITH (writer = 'auditor', lease = '10min')",
		`INSERT INTO audit_log (data) VALUES ('{"id":9007199254740993,"tags":["a"]}'), ('\x00ff41'), ('anna logged in')`,
		"INSERT INTO audit_log (data) VALUES (convert_to(repeat('long ', 20000), 'UTF8'))",
	)
	u.keys("2")
	u.until(`location.pathname == "/streams"`)
	u.see("[data-key=orders]", "3 of 3 copies", "shop-2 on n3", "n1 n2 n3", "3,000")
	u.see("[data-key=payments]", "any session")
	u.look("streams")
	u.keys("/")
	u.until(`document.activeElement.name == "prefix"`)
	u.fill("[name=prefix]", "o")
	u.keys("\r")
	u.until(`$$("#streams tbody tr").map(r => r.dataset.key) == "orders"`)

	u.open("/streams", "limit", "2")
	u.until(`$$("#streams tbody tr").map(r => r.dataset.key) == "audit_log,orders" && $(".pager a")`)
	u.open("/streams", "after", "orders")
	u.until(`$$("#streams tbody tr").map(r => r.dataset.key) == "payments" && !$("[rel=next]")`)
}

func insertOrders(from, to int) string {
	return fmt.Sprintf(`INSERT INTO orders SELECT (ARRAY['anna', 'ben', 'carla'])[i %% 3 + 1], i * 37 %% 9000 / 100.0,
		jsonb_build_object('order', i, 'items', i %% 4 + 1) FROM generate_series(%d, %d) i`, from, to)
}

// seeEntries waits until the table has these entries, in this order and without a hole.
func (u user) seeEntries(first, last int) {
	u.Helper()
	step := min(1, max(-1, last-first))
	u.until(`$$("#entries tbody tr").every((r, i) => r.dataset.key == %d + i * %d) &&
		$("#entries tbody tr:last-child").dataset.key == %d`, first, step, last)
}

// Entries are paged, found by id, time and condition, and shown in each view.
func testEntries(u user) {
	u.open("/stream", "stream", "orders")
	u.seeEntries(3000, 2951)
	u.see("#summary", "shop-2", "3,000", "Keeps 7 d", "customer")
	u.keys("n")
	u.seeEntries(2950, 2901)
	u.fill("[name=start]", "12")
	u.press(".search button")
	u.seeEntries(12, 1)
	u.press(".menu summary")
	u.see(".menu", "JSON Lines")
	u.look("entries")

	var appended string
	must(u.T, u.writer.QueryRow(u.Context(), "SELECT appended_at::text FROM orders WHERE entry_id = 78").Scan(&appended))
	u.open("/stream", "stream", "orders", "start", appended, "order", "oldest")
	u.seeEntries(78, 127)
	u.open("/stream", "stream", "orders", "start", "1000",
		"where", "(doc->>'order')::int IN (5, 976, 977, 1001) -- a comment")
	u.until(`$$("#entries tbody tr").map(r => r.dataset.key) == "977,976,5" && $("[rel=next]").hidden`)
	u.look("entries-json")
	u.open("/stream", "stream", "orders", "where", "colour = 1")
	u.see("#entries", `column "colour" does not exist`, "42703")
	u.shoot("entries-error")

	u.open("/stream", "stream", "audit_log")
	u.see("#entries", `\x00\xffA`, "…")
	u.press(".segments a[href*=hex]")
	u.see("#entries", "00 ff 41")
	u.look("entries-hex")
	u.open("/entry", "stream", "audit_log", "id", "1")
	u.see("#entry", `"id": 9007199254740993`) // which is no float64
	u.look("entry")
	u.open("/entry", "stream", "audit_log", "id", "4")
	u.see("#entry", "the first 64 KiB")
}

// An event takes one line, whose payload is on the screen. It opens in place and folds, and its key finds it.
func testEvents(u user) {
	u.sql("CREATE STREAM carts (cart text, id uuid, type text, data jsonb) WITH (key = 'cart', writers = 'any')",
		`INSERT INTO carts (cart, id, type, data)
		SELECT (ARRAY['cart-17', 'cart-204', 'O''Brien'])[i % 3 + 1], md5(i::text)::uuid, 'ItemsAdded', jsonb_build_object(
			'gift', i % 2 = 0, 'note', null, 'total', i * 12.5, 'customer', '{"name": "Anna <b>", "city": "Graz"}'::jsonb,
			'items', (SELECT jsonb_agg(jsonb_build_object('sku', md5(n::text), 'count', n)) FROM generate_series(1, i * i) n))
		FROM generate_series(1, 12) i`)
	if _, err := u.writer.Exec(u.Context(), "INSERT INTO carts (cart, version) VALUES ('cart-17', 1)"); err == nil {
		u.Fatal("no conflict of versions") // the overview shows it
	}
	const oneLine = `$$(".expands").every(r => r.offsetHeight < 40 && r.querySelector(".key")) &&
		$(".scroll").scrollWidth == $(".scroll").clientWidth`
	u.open("/stream", "stream", "carts")
	u.seeEntries(12, 1)
	u.until(oneLine)
	u.look("events")
	u.press("[data-key='12'] .expand")
	u.see("[data-key='12'] + .opened", `"count": 144`, `"name": "Anna <b>"`) // beyond what the list has read
	u.press(".opened details details summary")
	u.until(`!$(".opened").innerText.includes("sku") && $(".opened").innerText.includes("Graz")`)
	u.look("events-opened")
	u.press("[data-key='12'] .expand")
	u.until(`!$(".opened")`)

	for text, want := range map[string]string{" cart-17 ": "12,9,6,3", "O'Brien": "11,8,5,2", "version = 2": "6,5,4"} {
		u.fill("[name=where]", text)
		u.press(".search button")
		u.until(`$$("#entries tbody tr").map(r => r.dataset.key) == %q`, want)
	}
	u.open("/stream", "stream", "carts", "where", "cart-1")
	u.see("#entries", `"cart" = 'cart-1'`, "No entry has this key")
	u.look("events-key")

	u.open("/sql")
	for _, id := range []string{"2", "1"} {
		u.fill("textarea", "SELECT entry_id, id, data FROM carts WHERE entry_id >= "+id)
		u.press(".editor button")
		u.until(`$(".expands td").innerText.trim() == %s && `+oneLine, id)
		u.press(".expand")
		u.see(".opened", "entry_id "+id)
	}
	u.look("sql-events")
	u.sql("DROP STREAM carts")
}

func testDetails(u user) {
	u.sql("CREATE CONSUMER billing ON orders WITH (hold = true)", "CREATE CONSUMER mailer ON orders FROM 2991",
		"CLAIM CONSUMER billing WITH (reader = 'billing-1', lease = '10min')", "ACK CONSUMER billing TO 1800")
	u.open("/details", "stream", "orders")
	u.see("#replicas", "n1 In sync 0 3,000", "n3 In sync")
	u.until(`$$("#terms tbody tr").map(r => r.cells[2].innerText + "+" + r.cells[3].innerText).join(" ") ==
		"78+2,923 1+77"`)
	u.see("#claims", "shop-2 on n3", "leads 2 78 to 3,000", "shop-1 on n3", "released 1 1 to 77")
	u.see("#columns", "amount numeric(10,2)")
	u.see("#consumers", "billing", "mailer")
	u.press("#replicas summary")
	u.see("#replicas", "FROM walle.replicas")
	u.look("details")
}

func testConsumers(u user) {
	u.keys("3")
	u.until(`location.pathname == "/consumers"`)
	u.see("[data-key=billing]", "hold", "Active 1,200", "billing-1 on n3")
	u.see("[data-key=mailer]", "No reader 10")
	u.look("consumers")
}

func testRoles(u user) {
	u.sql(`CREATE ROLE "<b>tenant"`, `ALTER ROLE "<b>tenant" SET max_stored_bytes = 0`, `SELECT pg_sleep(0.3) AS "<i>"`)
	u.keys("6")
	u.see("#roles", "<b>tenant Quota reached", "walle")
	u.see("#statements", `walle SELECT pg_sleep($1) AS "<i>" 1 0`)
	u.look("roles")
	u.sql(`DROP ROLE "<b>tenant"`)
}

func testLeaders(u user) {
	u.keys("4")
	u.see("#writers", "audit_log auditor n3", "orders shop-2 n3", "none")
	u.see("#sessions", "walle shop")
	u.look("leaders")
}

// The SQL page reads, and writes only with its switch.
func testSQLPage(u user) {
	u.open("/sql", "sql", "SELECT customer, count(*), sum(amount) FROM orders GROUP BY 1 ORDER BY 1")
	u.until(`$("textarea").focus() ?? true`)
	u.do(chromedp.KeyEvent("\r", chromedp.KeyModifiers(chromedp.ModifierCtrl)))
	u.see("#result", "anna 1000", "SELECT 3")
	u.look("sql")
	u.fill("textarea", "selec 1")
	u.press(".editor button")
	u.see("#result", `syntax error at or near "selec"`, "42601")
	u.fill("textarea", "INSERT INTO payments (data) VALUES ('paid')")
	u.press(".editor button")
	u.see("#result", "The console is read-only")
	u.shoot("sql-refused")
	u.keys("\t ")
	u.press(".editor button")
	u.see("#result", "INSERT 0 1")

	u.fill("textarea", "TAIL STREAM payments")
	u.press(".editor button")
	u.keys("\x1b")
	u.see("#result", "Cancelled")
}

func testOverview(u user) {
	u.keys("1")
	// A busy machine may really have a slow disk.
	u.until(`/The cluster is well|Disk slow/.test($(".verdict").innerText)`)
	u.see("#health", "Region eu Zone eu-a Host 127.0.0.1 n1", "Zone eu-c Host 127.0.0.1 n3")
	u.see("#survival", "All nodes share one host")
	u.see("#streams", "shop-2")
	u.until(`$$("#consumers tbody tr").map(r => r.dataset.key) == "billing,mailer"`)
	u.until(`$$("#charts canvas").length == 4`)
	u.see("#charts", "entries", "p99", "n2", "rejected")
	u.until(`!$("#charts").innerText.includes("failed")`)
	u.look("overview")

	// The last time is at the right edge and has seconds, but is not clipped. uPlot draws after this script has ended.
	u.until(`(() => {
		CanvasRenderingContext2D.prototype.fillText = function (text, x) {
			if (text == "00:05:15") window.fits = x + this.measureText(text).width / 2 <= this.canvas.width;
		};
		const element = $("[data-chart]"), chart = JSON.parse(element.dataset.chart);
		const lines = chart.lines.map(l => ({ ...l, values: [1, 1, 1, 1] }));
		element.dataset.chart = JSON.stringify({ ...chart, times: [300, 305, 310, 315], partial: [], lines });
		dispatchEvent(new Event("resize"));
		return window.fits;
	})()`)

	const dark = `getComputedStyle(document.body).color == "rgb(230, 233, 240)"`
	u.press("#theme")
	u.until(dark)
	u.open("/sql")
	u.until(dark)
	u.press("#theme")
	u.until("!(%s)", dark)
}

// Markup in names, entries and writers' texts stays text on every screen. If it did not, it still could not run.
func testMarkup(u user) {
	const markup = `'"><img id=x src=x onerror=alert(1)></script>`
	name, text := identifier(markup), literal(markup)
	u.sql("CREATE STREAM "+name+" ("+name+" text) WITH (key = "+text+")", "SET application_name = "+text,
		"CLAIM STREAM "+name+" WITH (writer = "+text+")", "INSERT INTO "+name+" VALUES ("+text+")",
		"CREATE CONSUMER "+name+" ON "+name, "CLAIM CONSUMER "+name+" WITH (reader = "+text+")")
	for path, panel := range map[string]string{
		"/streams": "#streams", "/stream": "#entries td:last-child", "/entry": "#entry",
		"/details": "#columns", "/consumers": "#consumers", "/leaders": "#sessions",
	} {
		u.open(path, "stream", markup, "id", "1")
		u.see(panel, markup)
		u.until(`!$(".loading") && !$("#x")`)
	}
	u.open("/sql", "sql", "SELECT "+text+"::int -- </textarea>"+markup)
	u.press(".editor button")
	u.see("#result", "invalid input syntax", markup)
	u.until(`!$("#x")`)

	u.until(`window.blocked ??= (addEventListener("securitypolicyviolation", () => window.blocked = true),
		document.body.insertAdjacentHTML("beforeend", "<img src=# onerror='window.ran = true'>"),
		false)`)
	u.until(`!window.ran`)
	u.sql("DROP STREAM "+name+" CASCADE", "RESET application_name")
	u.open("/sql")
	u.takeComplaints() // of that violation
}

// Control characters in a name are escaped, and the forms of its page still find the stream.
func testControlCharacters(u user) {
	const name = "a\u202e\x1bb"
	u.sql("CREATE STREAM "+identifier(name)+" WITH (writers = 'any')", "INSERT INTO "+identifier(name)+" (data) VALUES ('x')")
	u.open("/stream", "stream", name)
	u.see("h1", `a\u202e\x1bb`)
	u.press(".search button")
	u.until(`location.search.includes("order=")`)
	u.seeEntries(1, 1)
	u.look("control-characters")
	u.sql("DROP STREAM " + identifier(name))
}

// Another site on this machine gets nothing from the browser that has the cookie.
func testOtherOrigins(u user) {
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `<!doctype html><a href=%q>link</a><form method=post action=%q>
			<input name=sql value="DROP STREAM payments"><input name=write value=on><button>form</button></form>`,
			u.url("/export?stream=orders&format=csv"), u.url("/panel/result"))
	}))
	defer other.Close()
	for _, control := range []string{"a", "button"} {
		u.do(chromedp.Navigate(other.URL))
		u.press(control)
		u.see("body", "comes from another origin")
	}
	u.sql("TABLE payments")
	u.do(chromedp.Navigate(strings.Replace(u.url("/"), "127.0.0.1", "rebound.test", 1)))
	u.see("body", "only to localhost")
}

// seeNewest waits until the table begins with an entry, and has no hole.
func (u user) seeNewest(id int) {
	u.Helper()
	u.until(`$("#entries tbody tr") && $$("#entries tbody tr").every((r, i) => r.dataset.key == %d - i)`, id)
}

// The live tail shows each new entry once, and after a flood the newest ones.
func testLiveTail(u user) {
	u.sql(createVisits, insertVisits(1, 60)) // for testHungNode
	u.open("/stream", "stream", "orders")
	u.seeEntries(3000, 2951)
	u.keys("f")
	u.sql(insertOrders(3001, 3003))
	u.seeEntries(3003, 2951)
	u.sql(insertOrders(3004, 4000))
	u.seeNewest(4000)
	u.shoot("follow")
}

// When the only node that the user has named hangs, the live tail goes on through another, and the overview names it.
func testHungNode(u user) {
	must(u.T, u.nodes.with("n1", func(n *launch.Node) error { return n.Freeze() }))
	u.sql(insertOrders(4001, 4120))
	u.seeRows("SELECT entry_id, customer, amount, doc FROM orders ORDER BY entry_id DESC LIMIT 300")
	u.until(`($("[name=stream]").value = "visits"), true`)
	u.seeExport("true ORDER BY entry_id DESC")
	u.keys("1")
	u.see("#health", "The cluster is degraded")
	u.see("[data-key=n1]", "Node hung")
	u.see("#streams", "2 of 3 copies", "n1 no answer")
	u.see("#charts", "No samples from n1")
	u.see("#charts figure:last-child", "n1") // its past
	u.shoot("overview-hung")
}

// Without a majority the console says so, and still shows streams and entries. The demo's buttons bring it back.
func testNoMajority(u user) {
	for _, name := range []string{"n1", "n2"} {
		u.press("#demo [name=stop][value=" + name + "]")
		u.see("#demo", "Start "+name)
	}
	u.see("#health", "The cluster is down", "No majority", "Node down")
	u.see("#streams", "orders No majority")
	u.shoot("overview-down")
	u.open("/stream", "stream", "orders")
	u.until(`$$("#entries tbody tr").length == 50`)
	u.see("#entries", "Acknowledged entries may be missing")
	u.see("#summary", "No majority")
	u.see("#verdict", "The cluster is down")
	u.shoot("entries-down")
	if got := u.exported(); !strings.Contains(got, "Nothing was exported") {
		u.Errorf("an export without a majority: %.300s", got)
	}

	u.open("/")
	u.press("#demo [name=stop][value=n3]")
	u.see("#health", "No node accepts a session", "connection refused")
	u.shoot("overview-unreachable")
	u.press("#demo [name=start][value=n2]")
	u.see("#health", "The cluster is down", "walle on n2")
}

// A consumer's page shows its lag, who has which entry, and why entries are parked. What workers say stays text.
func testWorkers(u user) {
	u.sql("CREATE CONSUMER packer ON orders WITH (readers = 'any', timeout = '10min', max_attempts = 1)",
		"SET application_name = '<b>packer-1'")
	var receipt string
	must(u.T, u.writer.QueryRow(u.Context(), "RECEIVE FROM packer LIMIT 3 WAIT '1min'").
		Scan(nil, nil, nil, nil, nil, nil, nil, &receipt))
	u.sql("RETRY CONSUMER packer RECEIPTS '{"+receipt+"}' ERROR '502 from the warehouse:\n<b>Bad Gateway</b>'",
		"RESET application_name")
	u.open("/consumers")
	u.see("[data-key=packer]", "1 parked", "workers: 1", "3,000")
	u.press("[data-key=packer] a")
	u.see("#summary", "3,000", "Each key is in order")
	u.see("#parked", "<b>Bad Gateway</b>")
	u.until(`$(".parked dt:has(.tag) + dd").innerText != "" && !$(".parked b")`)
	u.see("#deliveries", "In flight", "<b>packer-1")
	u.until(`$$("#charts canvas").length == 2 && !$("td b")`)
	u.look("consumer")
	u.sql("DROP CONSUMER packer")
	u.open("/consumer", "consumer", "billing")
	u.see("#summary", "billing-1", "1,200")
}

// One parked job ranks above a long backlog, and that ranks above any number of reminders that are not due.
func testUrgency(u user) {
	u.sql("CREATE STREAM trials (customer int, ends timestamptz) WITH (writers = 'any', key = 'customer')",
		"INSERT INTO trials SELECT 1, now() + interval '14 days 1 hour' FROM generate_series(1, 5000)",
		"CREATE CONSUMER a_reminders ON trials WITH (readers = 'any', due = 'ends')",
		"CREATE CONSUMER b_reader ON trials FROM 4001", "CREATE CONSUMER c_welcome ON trials FROM 4997 WITH (readers = 'any')")
	var receipt string
	must(u.T, u.writer.QueryRow(u.Context(), "RECEIVE delivery.receipt FROM c_welcome LIMIT 9 WAIT '1min'").Scan(&receipt))
	u.sql("PARK CONSUMER c_welcome RECEIPTS '{"+receipt+"}'", "RECEIVE FROM c_welcome")
	u.open("/consumers", "stream", "trials", "order", "lag")
	u.until(`$$("#consumers tbody tr").map(row => row.dataset.key).join() == "c_welcome,b_reader,a_reminders"`)
	u.see("[data-key=c_welcome]", "1 parked", "3 waiting behind")
	u.see("[data-key=a_reminders]", "next due in 14")
	u.shoot("consumers-urgent")
	u.open("/consumer", "consumer", "c_welcome")
	u.see("#summary", "3 entries wait behind a parked one")
	u.open("/consumer", "consumer", "a_reminders")
	u.see("#summary", "Next due in 14", "5,000 scheduled")
	u.shoot("consumer-scheduled")
	u.sql("INSERT INTO trials VALUES (2, '20000-01-01')", "ALTER CONSUMER a_reminders RESTART FROM 5001")
	u.open("/consumer", "consumer", "a_reminders")
	u.see("#summary", "1 scheduled")
	u.sql("DROP STREAM trials CASCADE")
}
