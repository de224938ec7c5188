package backup

import (
	"encoding/json"
	"fmt"
	"io"
	"testing"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/replication"
)

// wantColumns compares the names of a stream's declared columns.
func (n *node) wantColumns(stream, want string) {
	n.t.Helper()
	n.want("SELECT attname FROM pg_attribute WHERE attrelid = '"+stream+"'::regclass AND attnum > 3 AND NOT attisdropped ORDER BY attnum",
		want)
}

// TestColumns fails if a restored stream has other columns or rows than the original had.
func TestColumns(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.exec(`CREATE STREAM s (k text, price numeric(6,2) DEFAULT 1.5, doc jsonb, note text DEFAULT '') WITH (key = 'k')`,
		"CLAIM STREAM s", `INSERT INTO s (k, doc) VALUES ('a', '{"it''s": [1]}')`)
	n.backup(dir)
	var times []string
	for _, change := range []string{"ALTER STREAM s ADD COLUMN n int DEFAULT 7",
		"INSERT INTO s (k, n) VALUES ('b', NULL)",
		"ALTER STREAM s RENAME COLUMN doc TO details", "ALTER STREAM s ADD COLUMN doc date"} {
		times = append(times, now())
		n.exec(change)
	}
	n.backup(dir)
	for i, want := range []string{"k, price, doc, note", "k, price, doc, note, n", "k, price, doc, note, n",
		"k, price, details, note, n"} {
		n.restore(dir, "--stream", "s", "--as", fmt.Sprint("then", i), "--until", times[i])
		n.wantColumns(fmt.Sprint("then", i), want)
	}
	n.want("SELECT k, price, coalesce(n, -1) FROM then2", "a 1.50 7, b 1.50 -1")

	// Stream z changes after the run has read the catalog, and before it reads z.
	n.exec("INSERT INTO s (k) VALUES ('c')", "CREATE STREAM z (a int)", "CLAIM STREAM z")
	n.backupOverrunning(dir, func() {
		n.exec("ALTER STREAM z RENAME COLUMN a TO b", "ALTER STREAM z ADD COLUMN a text",
			"INSERT INTO z VALUES (1, 'x')")
	})
	wantIntact(t, dir)
	const stored = "SELECT entry_id, chain, data FROM walle.backup('s', 1, 2)" // with the columns, in its first row
	original := n.query(stored)
	n.exec("DROP STREAM s", "DROP STREAM z")
	n.restore(dir, "--stream", "s", "--stream", "z")
	n.want(stored, original)
	n.want("SELECT b, a FROM z", "1 x")
	n.exec("CLAIM STREAM s", "INSERT INTO s (k) VALUES ('a')")
	n.want("SELECT entry_id, price, note = '', n FROM s WHERE k = 'a'", "1 1.50 t 7, 4 1.50 t 7")
	wantSays(t, n.restore(dir, "--stream", "s"), "is there already")
	wantSays(t, n.fails(RestoreCommand(), dir, "--stream", "s", "--as", "then0", "--until", "1"), "with other columns")

	if _, err := n.conn.Exec(t.Context(), "SELECT * FROM walle.backup('s', 1)"); !hasCode(err, "0A000") {
		t.Errorf("a program of format 1 gets: %v", err)
	}
	testMalformedRows(t, n)
	testLaterColumn(t, n, dir, times[2])
}

// TestRedefinedColumns fails if a restore does not bring back the types, defaults and dropped columns of its time.
func TestRedefinedColumns(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.exec("CREATE STREAM s (fax text NOT NULL, k int, price numeric(6,2) DEFAULT 1) WITH (writers = 'any', key = 'k')",
		"INSERT INTO s VALUES ('fax', 1)")
	n.backup(dir)
	before := now()
	n.exec("ALTER STREAM s DROP fax, ALTER k TYPE bigint, ALTER price TYPE numeric(9,3), ALTER price SET DEFAULT 2.125",
		"INSERT INTO s VALUES (5000000000)")
	after := now()
	n.backup(dir)
	wantIntact(t, dir)
	n.restore(dir, "--stream", "s", "--as", "earlier", "--until", before)
	n.want("SELECT fax, pg_typeof(k), price FROM earlier", "fax integer 1.00")
	n.restore(dir, "--stream", "s", "--as", "latest")
	n.wantColumns("latest", "version, k, price")
	n.exec("INSERT INTO latest (version, k) VALUES (1, 1) ON CONFLICT DO NOTHING", "INSERT INTO latest VALUES (1)")
	n.want("SELECT version, k, price FROM latest WHERE k IN (1, 5000000000)", "1 1 1.000, 1 5000000000 2.125, 2 1 2.125")

	rewriteRecords(t, dir, func(r *record) { // as if the catalog's clock had been ahead
		for _, c := range r.Streams[0].Schema.Columns {
			for i := range c.Former {
				c.Former[i].Until = c.Former[i].Until.AddDate(0, 0, 1)
			}
		}
	})
	wantSays(t, n.restore(dir, "--stream", "s", "--as", "unsure", "--until", after), "the columns of the next backup")
	n.want("SELECT k FROM unsure", "1, 5000000000")
}

// If the time of ADD COLUMN is wrong, a restore must not hide the values of that column.
func testLaterColumn(t *testing.T, n *node, dir, until string) {
	rewriteRecords(t, dir, func(r *record) { r.NameChanges = nil })
	wantSays(t, n.restore(dir, "--stream", "s", "--as", "unsure", "--until", until), "the columns of the next backup")
	n.want("SELECT k, coalesce(n, -1) FROM unsure", "a 7, b -1")
}

func rewriteRecords(t *testing.T, dir string, change func(*record)) {
	h, err := openHistory(t.Context(), place.Directory(dir))
	for i := 0; err == nil && i < len(h.records); i++ {
		var r *record
		if r, err = h.read(t.Context(), i); err == nil {
			change(r)
			err = h.write(t.Context(), h.records[i], r)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Rows with right checksums must be refused if they do not fit their columns.
func testMalformedRows(t *testing.T, n *node) {
	document := state.Column{Name: "doc", Type: uint32(datum.JSONBOID), Typmod: -1, NotNull: true}
	withDefault := document
	withDefault.Default, withDefault.DefaultText = []byte("\x011"), "(SELECT 1)"
	for _, c := range []struct {
		column     state.Column
		data, says string
	}{
		{document, "\x09\x01{", "malformed row"},
		{document, "\x03\x01{", `column "doc": invalid input syntax`},
		{document, "\x05\x01{ }", "not in the stored form"},
		{document, "", "it is null"},
		{withDefault, "\x03\x011", "its default is not a constant"},
	} {
		schema, _ := json.Marshal(state.Schema{Columns: []state.Column{c.column}})
		r := &restore{cluster: n.conn, bar: terminal.NewBar(io.Discard)}
		statement := "COPY walle.restore FROM STDIN (FORMAT binary, stream 'bad', columns " +
			literal(string(schema)) + ")"
		err := r.copyFrom(t.Context(), statement, func(w *rowWriter) error {
			e := &replication.Entry{ID: 1, Term: 1, GroupEnd: true, Data: []byte(c.data)}
			e.Seal(0)
			_ = w.entry(&replication.Entry{Term: 1, GroupEnd: true})
			return w.entry(e)
		})
		wantSays(t, fmt.Sprint(err), c.says)
	}
	n.want("SELECT count(*) FROM walle.streams WHERE name = 'bad'", "0")

	other := t.TempDir()
	n.fill("bytes", 2)
	n.backup(other)
	rewriteRecords(t, other, func(r *record) {
		r.Streams[len(r.Streams)-1].Schema = &state.Schema{Columns: []state.Column{document}}
	})
	if damage := verify(t, other); len(damage) != 1 || damage[0].Stream != "bytes" || damage[0].Last != 2 {
		t.Errorf("%+v", damage)
	}
}
