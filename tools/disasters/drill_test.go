package disasters

import (
	"bytes"
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/rig"
)

var megabytes = flag.Int64("megabytes", 2, "size of the table before the disaster")

const entryBytes = 1000

// drill follows the table orders through one disaster.
type drill struct {
	t       *testing.T
	ctx     context.Context
	site    *rig.Site
	program string

	cluster      *rig.Cluster // the original one, and then its successor
	writer       *pgx.Conn    // is a session of the original cluster
	acknowledged int64        // the writer's last entry
	struck       time.Time
}

// newDrill starts three nodes, and fills the table. It has a consumer, and a role that may read it.
func newDrill(t *testing.T, layout []rig.Slot) *drill {
	d := &drill{t: t, ctx: t.Context()}
	var err error
	d.site, err = rig.Open(t.TempDir(), nil)
	d.must(err)
	t.Cleanup(func() { d.must(d.site.Close(nil)) })
	d.site.OnExit = func(e rig.Exit) {
		if e.Err != nil {
			t.Error(e.Err)
		}
	}
	d.program, err = rig.Program(d.site.Dir)
	d.must(err)
	d.startCluster("", layout)
	d.writer, err = d.site.Connect(d.ctx, d.cluster.Nodes[0].URL(), map[string]string{"append_timeout": "2min"})
	d.must(err)
	t.Cleanup(func() { rig.HangUp(d.writer) })
	d.must(rig.Exec("CREATE TABLE orders (id bigserial PRIMARY KEY, data bytea)",
		"CREATE CONSUMER billing ON orders", "CREATE ROLE clerk", "GRANT SELECT ON orders TO clerk")(d.ctx, d.writer))
	for range *megabytes {
		d.must(d.append(1e6 / entryBytes))
	}
	return d
}

func (d *drill) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *drill) startCluster(prefix string, layout []rig.Slot) {
	var err error
	d.cluster, err = d.site.StartCluster(d.ctx, rig.Config{Program: d.program, Nodes: 3, Prefix: prefix, Layout: layout})
	d.must(err)
}

func (d *drill) do(steps ...rig.Step) {
	d.t.Helper()
	d.must(d.site.Do(d.ctx, d.cluster.URL(), steps...))
}

func (d *drill) walle(args ...string) {
	d.t.Helper()
	_, err := d.cluster.Walle(d.ctx, args...)
	d.must(err)
}

// setArchive gives the cluster a new archive, and returns its path.
func (d *drill) setArchive(name string) string {
	dir := d.site.Path(name)
	d.must(os.Mkdir(dir, 0o700))
	d.do(rig.Exec(fmt.Sprintf("ALTER CLUSTER SET (archive = '%s')", dir)))
	return dir
}

// dataOf returns the data of an entry, which do not compress.
func dataOf(id int64) []byte {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], uint64(id))
	data := make([]byte, entryBytes)
	_, _ = rand.NewChaCha8(seed).Read(data) // never fails
	return data
}

// append appends one group of entries.
func (d *drill) append(entries int) error {
	rows := pgx.CopyFromSlice(entries, func(i int) ([]any, error) { return []any{dataOf(d.acknowledged + int64(i) + 1)}, nil })
	appended, err := d.writer.CopyFrom(d.ctx, pgx.Identifier{"orders"}, []string{"data"}, rows)
	if err == nil {
		d.acknowledged += appended
	}
	return err
}

// destroy kills nodes at the same moment and for good.
func (d *drill) destroy(nodes ...*rig.Node) {
	d.struck = time.Now()
	for _, n := range nodes {
		n.Down(syscall.SIGKILL)
	}
	for _, n := range nodes {
		d.must(n.AwaitEnd())
	}
}

// resume inserts a row, which ends the outage. It checks that the table has kept between least and most entries, unchanged
// and without a gap, that the first number is above theirs, and that the new term fences the old one.
func (d *drill) resume(least, most int64) {
	d.t.Helper()
	var kept, drawn int64
	d.must(d.site.Await(d.ctx, d.cluster.URL(), rig.Scan("SELECT nextval('orders_id_seq')", &drawn)))
	d.must(d.site.Await(d.ctx, d.cluster.URL(), rig.Scan("INSERT INTO orders (data) VALUES ('back') RETURNING entry_id", &kept)))
	kept--
	d.t.Logf("%d MB: lost %d of %d acknowledged entries; next append after %.1f s",
		*megabytes, max(0, d.acknowledged-kept), d.acknowledged, time.Since(d.struck).Seconds())
	if kept < least || kept > most {
		d.t.Errorf("%d entries are kept, want %d to %d", kept, least, most)
	}
	d.do(rig.Holds(fmt.Sprintf("SELECT max(id) < %d FROM orders WHERE entry_id <= %d", drawn, kept)))
	d.do(intactUpTo(kept), rig.Holds(fmt.Sprintf(`SELECT (SELECT term FROM orders WHERE entry_id = %d) <
		(SELECT term FROM orders WHERE entry_id = %d)`, kept, kept+1)))
}

func intactUpTo(last int64) rig.Step {
	return func(ctx context.Context, conn *pgx.Conn) error {
		rows, _ := conn.Query(ctx, "SELECT entry_id, data FROM orders WHERE entry_id <= $1 ORDER BY entry_id", last)
		var id, read int64
		var data []byte
		_, err := pgx.ForEachRow(rows, []any{&id, &data}, func() error {
			read++
			if id != read || !bytes.Equal(data, dataOf(id)) {
				return fmt.Errorf("entry %d is missing or altered", read)
			}
			return nil
		})
		if err == nil && read != last {
			return fmt.Errorf("read %d of %d entries", read, last)
		}
		return err
	}
}

// wantObjects compares the names of the streams, the consumers and the drill's role.
func (d *drill) wantObjects(want string) {
	d.t.Helper()
	var got string
	d.do(rig.Scan(`SELECT string_agg(name, ' ' ORDER BY name) FROM (SELECT name FROM walle.streams UNION ALL
		SELECT name FROM walle.consumers UNION ALL SELECT rolname::text FROM pg_roles WHERE rolname = 'clerk') o`, &got))
	if got != want {
		d.t.Errorf("the cluster has %q, want %q", got, want)
	}
}
