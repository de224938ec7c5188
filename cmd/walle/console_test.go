package main

import (
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/server"
	"github.com/walle-log/walle/tools/longtest"
)

// visitor uses a console without a browser. The tests in a browser are in package console.
type visitor struct {
	*process
	client *http.Client
	home   string
}

var consoleLink = regexp.MustCompile(`(http://\S+)/login\?token=\w+\n`)

// visit opens the link that a process prints.
func visit(p *process) visitor {
	p.t.Helper()
	p.until("printed a link", func() bool { return consoleLink.MatchString(p.out.String()) })
	link := consoleLink.FindStringSubmatch(p.out.String())
	jar, _ := cookiejar.New(nil) // it never fails
	v := visitor{p, &http.Client{Jar: jar}, link[1]}
	v.want("Overview", "GET "+strings.TrimSpace(strings.TrimPrefix(link[0], v.home)))
	return v
}

// ask sends a request such as "GET /sql", with pairs of a parameter and its value, and returns the response's body.
func (v visitor) ask(request string, params ...string) string {
	v.t.Helper()
	form := url.Values{}
	for i := 0; i < len(params); i += 2 {
		form.Set(params[i], params[i+1])
	}
	var response *http.Response
	var err error
	if method, path, _ := strings.Cut(request, " "); method == http.MethodPost {
		response, err = v.client.PostForm(v.home+path, form)
	} else {
		response, err = v.client.Get(strings.TrimSuffix(v.home+path+"?"+form.Encode(), "?"))
	}
	if err != nil {
		v.t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		v.t.Fatal(err)
	}
	return string(body)
}

// want repeats a request until its response has a text. On a busy machine a panel may time out.
func (v visitor) want(text, request string, params ...string) (body string) {
	v.t.Helper()
	defer func() {
		if v.t.Failed() {
			v.t.Logf("%s %q: %s", request, params, body)
		}
	}()
	v.until("answered "+text, func() bool {
		body = v.ask(request, params...)
		return strings.Contains(html.UnescapeString(body), text)
	})
	return body
}

// The console of a demo, and that of walle console, against real nodes.
func TestConsole_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	ports := holdPorts(t, 2*server.DemoPortStep+2)
	demo := visit(launch(t, "demo", "--data", t.TempDir(), "--sql-port", strconv.Itoa(ports.Port(0))))
	conn := nodeArgs{sql: ports.Addr(2 * server.DemoPortStep)}.dial(t)
	execute(t, conn,
		`CREATE STREAM "<b>open" ("=<b>" text)`, `CLAIM STREAM "<b>open" WITH (writer = '<b>writer', lease = '1h')`,
		`INSERT INTO "<b>open" VALUES ('<b>entry'), ('=1+1')`, `CREATE CONSUMER "<b>reader" ON "<b>open"`,
		"CREATE STREAM secret", "CLAIM STREAM secret WITH (writer = 'secret writer')",
		"INSERT INTO secret (data) VALUES ('secret entry')", "CREATE CONSUMER secret_reader ON secret",
		"CREATE ROLE guest", `GRANT SELECT ON "<b>open" TO guest`, "SELECT 'secret statement'")

	consoleKeepsText(demo)
	execute(t, conn, "CREATE TABLE notes (id serial PRIMARY KEY, note text)", "INSERT INTO notes (note) VALUES ('first note')")
	demo.want("first note", "GET /panel/entries", "stream", "notes")
	execute(t, conn, "RECORD BACKUP AS OF '2020-01-01 12:00+00'")
	demo.want("Last backup: 2020-01-01 12:00:00 UTC", "GET /panel/health")
	consoleOnlyReads(demo, conn)
	guest := visit(launch(t, "console", "--dsn", "postgres://"+ports.Addr(0)+"/walle?role=guest"))
	consoleKeepsSecrets(guest)
	guest.terminate()
	consoleShowsFailover(demo)
	demo.terminate()
	launch(t, "console", "--dsn", ports.Addr(0)).wantExit(exitRefused, "no node accepts a session", ports.Addr(0))
}

// The buttons must work for a single node too.
func TestConsoleOfOneNode_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	demo := visit(launch(t, "demo", "--nodes", "1", "--data", t.TempDir(), "--sql-port", strconv.Itoa(holdPorts(t, 2).Port(0))))
	demo.want("Start n1", "POST /panel/demo", "stop", "n1")
	demo.want("No node accepts a session", "GET /panel/health")
	demo.want("Stop n1", "POST /panel/demo", "start", "n1")
	demo.want("SELECT 1", "POST /panel/result", "sql", "VALUES (7)")
	demo.terminate()
}

// The console must not go over to another cluster that has got the address of one of its nodes.
func TestConsoleKeepsItsCluster_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list, other := nodes(t, 2), nodes(t, 1)[0]
	cluster := []string{"--cluster", clusterFlag(list)}
	first := list[0].launch(t, cluster...)
	second := list[1].launch(t, append(cluster, "--advertise-sql", other.sql)...)
	other.wantReady(other.launch(t, other.alone()...))
	list[0].wantReady(first)
	list[1].wantReady(second)
	conn := list[0].dial(t)
	first.until("listed its address", func() (listed bool) { // until then, the console takes it for a tunnel
		_ = conn.QueryRow(t.Context(), "SELECT true FROM walle.nodes WHERE sql_addr = $1", list[0].sql).Scan(&listed)
		return listed
	})
	v := visit(launch(t, "console", "--dsn", list[0].sql))
	v.want(other.sql, "GET /panel/health")
	first.kill()
	v.want(other.sql+`: the node there, "n1", is not known to belong to this cluster`, "GET /panel/health")
}

func consoleKeepsText(v visitor) {
	for path, text := range map[string]string{
		"/stream": "<b>open", "/panel/streams": "<b>writer", "/panel/summary": "<b>writer", "/panel/writers": "<b>writer",
		"/panel/columns": "=<b>", "/panel/entries": "<b>entry", "/panel/entry": "<b>entry", "/panel/consumers": "<b>reader",
	} {
		if body := v.want(text, "GET "+path, "stream", "<b>open", "id", "1"); strings.Contains(body, "<b>") {
			v.t.Errorf("%s has markup: %s", path, body)
		}
	}
	v.want(`"'=<b>"`+"\r\n2,1,", "GET /export", "stream", "<b>open", "format", "csv")
	v.want(`,"'=1+1"`+"\r\n", "GET /export", "stream", "<b>open", "format", "csv", "where", "entry_id = 2")
	v.want(`"<b>entry"}`+"\n", "GET /export", "stream", "<b>open", "format", "jsonl", "start", "1")
}

// consoleOnlyReads tries to write without the switch. conn must keep its session and its claims.
func consoleOnlyReads(v visitor, conn *pgx.Conn) {
	terminate := fmt.Sprintf("pg_terminate_backend(%d)", conn.PgConn().PID())
	for sql, refusal := range map[string]string{
		"DROP STREAM secret CASCADE":                             "read-only",
		"CLAIM STREAM secret FORCE":                              "read-only",
		"SELECT " + terminate:                                    "read-only",
		"SELECT 1; COMMIT; BEGIN READ WRITE; DROP STREAM secret": "42601",
		"EXPLAIN ANALYZE INSERT INTO secret (data) VALUES ('x')": "25006",
		"WITH a AS (SELECT 1) INSERT INTO secret SELECT FROM a":  "25006",
	} {
		v.want(refusal, "POST /panel/result", "sql", sql)
	}
	for where, refusal := range map[string]string{
		terminate: "read-only",
		"true); COMMIT; CLAIM STREAM secret FORCE; SELECT (1": "42601",
	} {
		v.want(refusal, "GET /panel/entries", "stream", "secret", "where", where)
		v.want(refusal, "GET /export", "stream", "secret", "format", "csv", "where", where)
	}
	v.want("secret entry", "GET /panel/entries", "stream", "secret", "where", "set_config('role', 'guest', false) > ''")
	v.want("secret writer", "GET /panel/streams") // the pooled session has its own role again
	execute(v.t, conn, "INSERT INTO secret (entry_id, data) VALUES (2, 'secret statement')")
	v.want("CREATE STREAM", "POST /panel/result", "sql", "CREATE STREAM written", "write", "on")
}

func consoleKeepsSecrets(v visitor) {
	v.want("<b>entry", "GET /panel/entries", "stream", "<b>open")
	v.want("42501", "POST /panel/result", "sql", `TRIM STREAM "<b>open" TO 2`, "write", "on")
	for _, panel := range []string{"health", "charts", "moves", "streams", "consumers", "writers", "sessions"} {
		if body := v.want("Run as guest", "GET /panel/"+panel); strings.Contains(body, "secret") {
			v.t.Errorf("%s tells a secret: %s", panel, body)
		}
	}
	for _, panel := range []string{"consumer", "lag", "deliveries", "parked"} {
		v.want("There is no consumer", "GET /panel/"+panel, "consumer", "secret_reader")
	}
	v.want("There is no stream", "GET /panel/summary", "stream", "secret")
	for _, path := range []string{"/panel/entries", "/panel/entry", "/panel/terms", "/panel/columns", "/export"} {
		v.want("does not exist", "GET "+path, "stream", "secret", "id", "1", "format", "csv")
	}
}

// consoleShowsFailover stops the node of the sample writer, which must go on from another.
func consoleShowsFailover(v visitor) {
	v.want("Stop the writer", "POST /panel/demo", "sample", "on")
	body := v.want("sample-shop", "GET /panel/summary", "stream", "sample_orders")
	node := regexp.MustCompile(`on (n\d), term`).FindStringSubmatch(body)[1]
	v.want("Start "+node, "POST /panel/demo", "stop", node)
	v.want("Node down", "GET /panel/health")
	v.want("moved on", "POST /panel/result", "sql", "SELECT 'moved' || ' on' FROM tail('sample_orders') LIMIT 1")
	v.want("Stop "+node, "POST /panel/demo", "start", node)
	v.want("started again", "POST /panel/result", "sql",
		"SELECT 'started' || ' again' FROM walle.nodes WHERE alive AND name = '"+node+"'")
	v.want(`no node "n9"`, "POST /panel/demo", "stop", "n9")
}
