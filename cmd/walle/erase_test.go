package main

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// These texts repeat themselves, so that a search in a compressed file misses them.
const (
	erasedName    = "Anna Anna Anna Anna Anna Anna"
	erasedAddress = "Elm Elm Elm Elm Elm Elm Street"
	erasedPhone   = "555-555-555-555-555-555-555" // in a dropped column
	erasedError   = "no mail for anna.anna.anna.anna.anna.anna"
	keptAddress   = "Oak Oak Oak Oak Oak Oak Lane"
	readerName    = "clerk-clerk-clerk-clerk-clerk" // tables have no entries, but the names of claims
)

// TestEraseGuide_Slow runs the commands of docs/guide/erase.md. It fails if any file still has an erased value, or if
// anything else is lost.
func TestEraseGuide_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	g := newEraseGuide(t)
	purge, listArchive, prune := g.next(), g.next(), g.next()
	g.options = g.next()
	g.fill()
	g.run("walle backup \"$BACKUP\"")
	before := g.stopAndRead()
	for _, text := range []string{erasedName, erasedAddress, erasedPhone} {
		before.want(t, text, "archive", "backup", "blob", "journal")
	}
	before.want(t, erasedError, "backup", "blob", "journal")
	before.want(t, readerName, "journal", "table")
	g.start()

	g.replaceStream()
	g.resume()
	g.removeOldBytes(purge, prune, listArchive)

	after := g.stopAndRead()
	for _, text := range []string{erasedName, erasedAddress, erasedPhone, erasedError} {
		after.want(t, text)
	}
	after.want(t, keptAddress, "archive", "backup", "blob")
	if len(g.blocks) > 0 {
		t.Errorf("the test has left out %q", g.blocks)
	}
}

// erasure is a cluster with an archive and backups, whose files a test searches.
type erasure struct {
	t               *testing.T
	options         string // begins each script
	env             []string
	backup, archive string

	nodes   []nodeArgs
	running []*process
	walle   *pgx.Conn
}

func newErasure(t *testing.T) *erasure {
	c := &erasure{t: t, backup: t.TempDir(), archive: t.TempDir(), nodes: nodes(t, 3)}
	bin := t.TempDir()
	c.must(os.Symlink(program(t), filepath.Join(bin, "walle")))
	c.env = append(os.Environ(), asProgram+"=1", "PATH="+bin+":"+os.Getenv("PATH"), "PSQLRC="+os.DevNull,
		"BACKUP="+c.backup, "ARCHIVE="+c.archive)
	c.start()
	return c
}

// eraseGuide is a reader of the guide, who also has a PostgreSQL.
type eraseGuide struct {
	*erasure
	blocks []string // of the guide, that are still to be run
	pg     *pgx.Conn
}

func newEraseGuide(t *testing.T) *eraseGuide {
	installed.Client(t, "psql")
	server, err := sqltests.StartOracle(t.Context(), installed.Supported(),
		"wal_retrieve_retry_interval=500ms", "wal_writer_delay=10ms")
	if errors.Is(err, installed.ErrNoServer) {
		installed.Need(t, err)
	}
	g := &eraseGuide{erasure: newErasure(t)}
	g.must(err)
	t.Cleanup(func() { g.must(server.Close()) })
	g.pg, err = pgx.Connect(t.Context(), server.DSN())
	g.must(err)
	t.Cleanup(func() { g.must(g.pg.Close(context.Background())) })

	page, err := os.ReadFile("../../docs/guide/erase.md")
	g.must(err)
	for _, match := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindAllStringSubmatch(string(page), -1) {
		g.blocks = append(g.blocks, match[1])
	}
	g.env = append(g.env, "SOURCE="+server.DSN(), "SUBSCRIBER="+server.DSN())
	return g
}

// fill makes a stream with entries in the archive and on the nodes, a grant, a reader, workers, a subscriber and a relay.
func (g *eraseGuide) fill() {
	execute(g.t, g.walle, "ALTER CLUSTER SET (archive = '"+g.archive+"', archive_delete_after = '1s')",
		`CREATE STREAM orders (customer text, name text NOT NULL, address text, phone text)
			WITH (key = 'customer', retention = '1d', local_retention = '1s')`,
		"CREATE ROLE clerk", "GRANT SELECT ON orders TO clerk",
		"CREATE CONSUMER billing ON orders WITH (hold = true)",
		"CREATE CONSUMER mailer ON orders WITH (readers = 'any', hold = true)", "GRANT USAGE ON CONSUMER mailer TO clerk")
	const insert = `INSERT INTO orders SELECT v.* FROM generate_series(1, 20), (VALUES
		('c7', '` + erasedName + `', '` + erasedAddress + `', '` + erasedPhone + `'), ('c8', 'Ben', '` + keptAddress + `', '1')) v`
	execute(g.t, g.walle, "CLAIM STREAM orders", insert)
	g.await(g.walle, "SELECT first_local_entry_id FROM walle.streams", "41")
	execute(g.t, g.walle, "ALTER STREAM orders SET (local_retention = '1h')", insert, "RELEASE STREAM orders",
		"ALTER STREAM orders DROP COLUMN phone",
		"CLAIM CONSUMER billing WITH (reader = '"+readerName+"')", "RECEIVE FROM billing LIMIT 5", "ACK CONSUMER billing TO 5",
		"RELEASE CONSUMER billing")
	receipts := g.query(g.walle, "RECEIVE delivery.receipt FROM mailer LIMIT 2 WAIT '1min'")
	execute(g.t, g.walle, "PARK CONSUMER mailer RECEIPTS '{"+receipts+"}' ERROR '"+erasedError+"'")
	execute(g.t, g.pg,
		"CREATE TABLE outbox (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, customer text, name text, address text)",
		"CREATE TABLE orders (entry_id bigint PRIMARY KEY, term bigint, appended_at timestamptz, customer text, name text, address text)",
		"CREATE SUBSCRIPTION feed CONNECTION '"+g.nodes[0].dsn()+"' PUBLICATION orders WITH (copy_data = false)")
	g.run(`walle outbox --from "$SOURCE" --accept 80 outbox orders`)
}

// order relays one entry, and waits until the subscriber has confirmed it.
func (g *eraseGuide) order(id, values string) {
	execute(g.t, g.pg, "INSERT INTO outbox VALUES (DEFAULT, "+values+")")
	g.run(`walle outbox --from "$SOURCE" --drain outbox orders`)
	g.await(g.walle, "SELECT entry_id FROM walle.consumers WHERE name = 'feed'", id)
}

// replaceStream first misses a writer and then a reader, and has to begin again.
func (g *eraseGuide) replaceStream() {
	makeCopy, swap, finish := g.next(), g.next(), g.next()
	refused := func(loss string) {
		if out := g.run("set +e\n" + swap + "[ $? = 1 ]"); !strings.Contains(out, "NOT SWAPPED") {
			g.t.Fatalf("the swap drops %s:\n%s", loss, out)
		}
	}
	g.run(makeCopy)
	g.order("81", "'c7', '"+erasedName+"', '"+erasedAddress+"'")
	refused("entry 81")
	g.run(makeCopy)
	execute(g.t, g.walle, "CLAIM CONSUMER billing", "RECEIVE FROM billing LIMIT 1", "ACK CONSUMER billing TO 6", "RELEASE CONSUMER billing")
	refused("an acknowledgement")
	unchanged := make(map[string]string)
	for _, query := range []string{
		"SELECT entry_id, term, appended_at, customer FROM orders",
		"SELECT * FROM orders WHERE customer = 'c8'",
		"SELECT name, replicas, retention_ms, local_retention_ms, has_table_privilege('clerk', 'orders', 'SELECT') FROM walle.streams",
		"SELECT name, entry_id, hold, grantees, state = 'unconfirmed' FROM walle.consumers WHERE name <> 'feed' ORDER BY 1",
		"SELECT entry_id, state, attempts FROM walle.deliveries",
	} {
		unchanged[query] = g.query(g.walle, query)
	}
	if out := g.run(makeCopy + swap + finish); strings.Contains(out, "WARNING") {
		g.t.Errorf("the guide mentions no warning:\n%s", out)
	}
	for query, want := range unchanged {
		g.await(g.walle, query, want)
	}
	g.await(g.walle, "SELECT DISTINCT name, address IS NULL FROM orders WHERE customer = 'c7'", "erased,t")
	g.await(g.walle, "SELECT count(*), count(error) FROM walle.deliveries", "2,0")
}

func (g *eraseGuide) resume() {
	relay, subscriber := g.next(), g.next()
	g.run(relay + subscriber)
	g.await(g.pg, "SELECT count(*) FROM outbox_walle s WHERE s::text ~ 'Anna|416e6e61'", "0")
	g.order("82", "'c8', 'Ben', '"+keptAddress+"'")
	const rows = "SELECT entry_id, term, customer, name, address FROM orders ORDER BY 1"
	g.await(g.pg, rows, g.query(g.walle, rows))
	execute(g.t, g.pg, "ALTER SUBSCRIPTION feed DISABLE")
}

func (g *eraseGuide) removeOldBytes(purge, prune, listArchive string) {
	g.run(purge + prune)
	g.eventually("the archive keeps the original", func() bool {
		list := g.run(listArchive)
		return !strings.Contains(list, "dropped") && strings.Count(list, "orders") == 1
	})
	g.await(g.walle, "SELECT count(name), count(address) FROM orders", "82,41")
	g.await(g.walle, "SELECT ownership FROM walle.archive", "owned")
}

func (c *erasure) start() {
	for _, n := range c.nodes {
		c.running = append(c.running, n.launch(c.t, "--min-free", "16MiB", "--cluster", clusterFlag(c.nodes)))
	}
	for i, p := range c.running {
		c.nodes[i].wantReady(p)
	}
	c.walle = c.nodes[0].dial(c.t)
}

// stopAndRead returns the files and the logs of the nodes, the backups and the archive.
func (c *erasure) stopAndRead() remains {
	var logs [][]byte
	for _, p := range c.running {
		p.terminate()
		logs = append(logs, []byte(p.out.String()))
	}
	c.running = nil
	all := readRemains(c.t, filepath.Dir(c.nodes[0].data), c.backup, c.archive)
	all["log"] = logs
	return all
}

func (g *eraseGuide) next() (block string) {
	block, g.blocks = g.blocks[0], g.blocks[1:]
	return block
}

func (c *erasure) run(script string) string {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	host, port, _ := strings.Cut(c.nodes[0].sql, ":")
	cmd := exec.CommandContext(ctx, installed.Program(c.t, "bash"), "-euc", c.options+script)
	cmd.Env, cmd.WaitDelay = append(c.env, "PGHOST="+host, "PGPORT="+port), time.Second
	out, err := cmd.CombinedOutput()
	c.t.Logf("%s\n%s", script, out)
	c.must(err)
	return string(out)
}

// query returns all values of a result, with commas between them.
func (c *erasure) query(conn *pgx.Conn, sql string) string {
	c.t.Helper()
	result := conn.PgConn().ExecParams(c.t.Context(), sql, nil, nil, nil, nil).Read()
	c.must(result.Err)
	var values []string
	for _, row := range result.Rows {
		for _, v := range row {
			values = append(values, string(v))
		}
	}
	return strings.Join(values, ",")
}

func (c *erasure) await(conn *pgx.Conn, sql, want string) {
	c.t.Helper()
	c.eventually(sql+" does not return "+want, func() bool { return c.query(conn, sql) == want })
}

func (c *erasure) eventually(failure string, ok func() bool) {
	c.t.Helper()
	for end := time.Now().Add(patience / 2); !ok(); <-time.After(200 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatal(failure)
		}
	}
}

func (c *erasure) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}
