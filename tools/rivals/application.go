package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/contest"
)

const (
	eventColumns = "k int, shop int, kind text, amount numeric(9,2), body jsonb"
	eventsPerKey = 20
	pageRows     = 10
	clients      = 8
)

// A database is a system that can serve an application. It has the relations orders and events, which all turns share.
type database interface {
	// application returns a connection. The first call creates the relations, with the given number of events.
	application(ctx context.Context, events int) (*pgconn.PgConn, error)
}

// schema has the statements that a system needs before the events are inserted, and afterwards.
type schema struct {
	before, after []string
	filled        bool
}

func (c *sqlClient) application(ctx context.Context, events int) (*pgconn.PgConn, error) {
	l, err := c.connect(ctx)
	if err != nil || c.schema.filled {
		return l.pg, err
	}
	const batch = 25_000
	list := c.schema.before
	for done := 0; done < events; done += batch { // the events of a key lie far apart
		list = append(list, fmt.Sprintf(`INSERT INTO events (k, shop, kind, amount, body)
			SELECT g %% %d, g %% 997, 'k' || g %% 7, g %% 9973 / 10.0, jsonb_build_object('n', g, 'item', md5(g::text))
			FROM generate_series(%d, %d) g`, events/eventsPerKey, done+1, min(done+batch, events)))
	}
	for _, text := range append(list, c.schema.after...) {
		if err := l.pg.Exec(ctx, text).Close(); err != nil {
			return nil, err
		}
	}
	c.schema.filled = true
	awaitIdle(ctx, time.Duration(events)*10*time.Microsecond) // wait for flushes and indexing to finish
	return l.pg, nil
}

// mode is how a driver sends a statement.
type mode string

const (
	simple   mode = "simple"   // with the values in its text, like psycopg2
	unnamed  mode = "unnamed"  // parsed each time, like node-postgres
	prepared mode = "prepared" // parsed once, like pgx
)

// script is a closed loop of small statements from several clients. Each statement waits for the previous one's answer.
type script struct {
	title      string
	statements []string
	values     func(events int) int64 // returns the exclusive upper bound of the random parameter $1
	rows       int                    // the total number of rows that the statements must return
	mode       mode
	beside     []*session // these sessions insert rows at a fixed rate while the script runs
}

var keyEvents = script{title: "a key's 20 events", values: func(events int) int64 { return int64(events / eventsPerKey) }, rows: eventsPerKey,
	statements: []string{"SELECT entry_id, body FROM events WHERE k = $1 ORDER BY entry_id"}}

const insertOrder = `INSERT INTO orders (id, kind, body)
	VALUES ($1, 'placed', '{"items": [{"sku": "a1", "n": 2}], "total": 19.9}') ON CONFLICT DO NOTHING`

func newID(int) int64 { return 1 << 62 }

var keyedInserts = script{title: "publish with a primary key", values: newID, rows: 1, mode: prepared,
	statements: []string{insertOrder + " RETURNING entry_id"}}

func scripts() []load {
	return inEachMode([]script{
		keyedInserts,
		{title: "publish in a transaction", values: newID, statements: []string{"BEGIN", insertOrder, "COMMIT"}},
		{title: "a page of ten entries", values: func(events int) int64 { return int64(events - pageRows) }, rows: pageRows,
			statements: []string{fmt.Sprint("SELECT entry_id, body FROM events WHERE entry_id > $1 ORDER BY entry_id LIMIT ", pageRows)}},
	}...)
}

func inEachMode(scripts ...script) (list []load) {
	for _, s := range scripts {
		for _, s.mode = range []mode{simple, unnamed, prepared} {
			list = append(list, s)
		}
	}
	return list
}

func (s script) run(ctx context.Context, t *turn) ([]figure, error) {
	db, ok := t.system.(database)
	if !ok {
		return nil, nil
	}
	list, err := openEach(clients, func(int) (*session, error) {
		conn, err := db.application(ctx, t.events)
		for i := 0; s.mode == prepared && i < len(s.statements) && err == nil; i++ {
			_, err = conn.Prepare(ctx, strconv.Itoa(i), s.statements[i], nil)
		}
		return &session{entries: 1, call: func([]byte) error { return s.runOnce(conn, rand.Int64N(s.values(t.events))) }}, err
	})
	if err != nil {
		return nil, err
	}
	_, used, err := t.runSessions(ctx, append(list, s.beside...), func(client *session, end time.Time) ([]time.Duration, error) {
		if slices.Contains(s.beside, client) {
			return nil, insertPaced(client, end)
		}
		return client.run(end)
	})
	return used.rateFigures(s.title + ", " + string(s.mode)), err
}

// runOnce needs no context, since dial closes the connection.
func (s script) runOnce(conn *pgconn.PgConn, value int64) (err error) {
	ctx, number, rows := context.Background(), strconv.FormatInt(value, 10), 0
	read := func(r *pgconn.ResultReader) {
		for r.NextRow() {
			rows++
		}
		_, err = r.Close()
	}
	for i, text := range s.statements {
		var args [][]byte
		if strings.Contains(text, "$1") {
			args = [][]byte{[]byte(number)}
		}
		switch s.mode {
		case simple:
			results := conn.Exec(ctx, strings.Replace(text, "$1", number, 1))
			for results.NextResult() {
				read(results.ResultReader())
			}
			err = results.Close()
		case unnamed:
			read(conn.ExecParams(ctx, text, args, nil, nil, nil))
		case prepared:
			read(conn.ExecPrepared(ctx, strconv.Itoa(i), args, nil, nil))
		}
		if err != nil {
			return err
		}
	}
	if rows != s.rows {
		return fmt.Errorf("%s: got %d rows instead of %d for %d", s.title, rows, s.rows, value)
	}
	return nil
}

// query reads all events. Every system must give the same answer.
type query struct {
	title, text string
	answer      string // the answer of the first turn
}

func queries() []load {
	return []load{
		&query{title: "filter", text: "SELECT count(*) FROM events WHERE shop = 77"},
		&query{title: "group", text: "SELECT kind, sum(amount), count(*) FROM events GROUP BY 1 ORDER BY 1"},
		&query{title: "top ten", text: "SELECT entry_id, body FROM events ORDER BY amount DESC, entry_id LIMIT 10"},
		&query{title: "a JSON field", text: "SELECT count(*) FROM events WHERE body->>'item' = md5('5')"},
		&query{title: "JSON contains", text: `SELECT count(*) FROM events WHERE body @> '{"n": 5}'`},
		&query{title: "the latest of each key",
			text: "SELECT sum(amount) FROM (SELECT DISTINCT ON (k) k, amount FROM events ORDER BY k, entry_id DESC) x"},
	}
}

func (q *query) run(ctx context.Context, t *turn) ([]figure, error) {
	db, ok := t.system.(database)
	if !ok {
		return nil, nil
	}
	conn, err := db.application(ctx, t.events)
	if err != nil {
		return nil, err
	}
	awaitIdle(ctx, t.settle)
	var took time.Duration
	for range 2 { // the first run only warms the caches
		began := time.Now()
		results, err := conn.Exec(ctx, q.text).ReadAll()
		took = time.Since(began)
		if err != nil {
			return nil, err
		}
		answer := fmt.Sprintf("%q", results[0].Rows)
		if q.answer != "" && answer != q.answer {
			return nil, fmt.Errorf("%s: the answer is %s, but it was %s in an earlier turn", q.title, answer, q.answer)
		}
		q.answer = answer
	}
	return []figure{{contest.Cost("all events: "+q.title, "%.1f ms"), 1000 * took.Seconds()}}, nil
}
