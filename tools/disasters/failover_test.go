package disasters

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig"
)

var failovers = flag.Int("failovers", 4, "how often TestFailover kills or freezes the sequencer")

// Sessions on other nodes than the sequencer's must notice nothing of its failure, and must have each row once.
func TestFailover_Slow(t *testing.T) {
	longtest.Slow(t)
	d := &shop{drill: newDrill(t, nil)}
	d.do(rig.Exec("CREATE TABLE carts (id bigserial PRIMARY KEY, cart bigint, token uuid DEFAULT gen_random_uuid())"))
	for round := 0; round < *failovers && !t.Failed(); round++ {
		d.failOver(round%2 == 0)
	}
	d.do(rig.Holds(fmt.Sprintf("SELECT count(*) = %d AND count(DISTINCT cart) = count(*) FROM carts WHERE cart > 0", d.carts.Load())))
	d.wantAnswers()
	t.Logf("%d failovers, %d rows", *failovers, d.carts.Load())
}

// shop saves carts in a table, and never repeats a statement.
type shop struct {
	*drill
	carts    atomic.Int64 // the last one that was sent
	answered sync.Map     // the texts that RETURNING has shown
}

const (
	sellers = 16
	answer  = "concat_ws(' ', cart, id, entry_id, term, appended_at)"
)

// failOver kills or freezes the sequencer amid statements, and brings it back when they go on.
func (d *shop) failOver(kill bool) {
	var name string
	d.must(d.site.Await(d.ctx, d.cluster.URL(), rig.Exec("INSERT INTO carts (cart) VALUES (0)"),
		rig.Scan("SELECT sequencer FROM walle.streams WHERE name = 'carts'", &name)))
	nodes := d.cluster.Nodes
	at := slices.IndexFunc(nodes, func(n *rig.Node) bool { return n.Name == name })
	var selling sync.WaitGroup
	var closed atomic.Bool
	defer selling.Wait()
	defer closed.Store(true)
	for i := range sellers {
		conn, err := d.site.Connect(d.ctx, nodes[(at+1+i%2)%len(nodes)].URL(), nil)
		d.must(err)
		selling.Go(func() {
			defer rig.HangUp(conn)
			for !closed.Load() {
				if err := d.sell(conn, i/2); err != nil {
					d.t.Errorf("session %d, with the sequencer on %s: %#v", i, name, err)
					return
				}
			}
		})
	}
	sequencer := nodes[at]
	strike := sequencer.Freeze
	if kill {
		strike = sequencer.Kill
	}
	d.awaitSales()
	mend := strike()
	d.awaitSales()
	mend()
	d.must(sequencer.Await(d.ctx, func(ctx context.Context) error { return sequencer.Check(ctx, "/readyz?caught_up") }))
}

// awaitSales waits for more carts than the statements in flight can have.
func (d *shop) awaitSales() {
	want := d.carts.Load() + 10*sellers
	d.must(rig.Retry(d.ctx, rig.Patience, func(context.Context) error {
		if got := d.carts.Load(); got < want && !d.t.Failed() {
			return fmt.Errorf("%d of %d carts are saved", got, want)
		}
		return nil
	}))
}

// sell saves some carts, in one of several ways. In the last one, a uuid identifies the row instead of a number.
func (d *shop) sell(conn *pgx.Conn, way int) (err error) {
	insert := func() string { return fmt.Sprintf("INSERT INTO carts VALUES (DEFAULT, %d, NULL)", d.carts.Add(1)) }
	switch way % 5 {
	case 0:
		var text string
		if err = conn.QueryRow(d.ctx, "INSERT INTO carts VALUES (DEFAULT, $1, NULL) RETURNING "+answer, d.carts.Add(1)).Scan(&text); err == nil {
			d.answered.Store(text, true)
		}
	case 1:
		rows := fmt.Sprintf("%d,\n%d,\n", d.carts.Add(1), d.carts.Add(1))
		_, err = conn.PgConn().CopyFrom(d.ctx, strings.NewReader(rows), "COPY carts (cart, token) FROM STDIN CSV")
	case 2:
		err = rig.Exec("BEGIN", insert()+" ON CONFLICT DO NOTHING", "COMMIT")(d.ctx, conn)
	case 3:
		err = rig.Exec(insert()+";"+insert())(d.ctx, conn)
	case 4:
		_, err = conn.Exec(d.ctx, "INSERT INTO carts VALUES (-$1::bigint, $1)", d.carts.Add(1))
	}
	return err
}

// wantAnswers compares what RETURNING has shown with the table.
func (d *shop) wantAnswers() {
	d.do(func(ctx context.Context, conn *pgx.Conn) error {
		rows, err := rig.Texts(ctx, conn, "SELECT "+answer+" FROM carts")
		for _, row := range rows {
			d.answered.Delete(row)
		}
		return err
	})
	for text := range d.answered.Range {
		d.t.Errorf("RETURNING has shown %s, which is not in the table", text)
	}
}
