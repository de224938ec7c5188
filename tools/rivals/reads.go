package main

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// shortRead reads a few rows of a table with a primary key. Unlike the relations of the other reads, the table has rows
// that its indexes do not cover yet.
type shortRead struct {
	script
	busy      bool // the table gets new rows during the turn; otherwise it gets its last rows before the turn
	elsewhere bool // the readers use a different server from the writers
}

const (
	loadedRows  = 50_000 // the number of rows that the table is loaded with at once
	busyRate    = 500    // inserts a second
	busyWriters = 4      // enough to keep that rate when the readers slow each insert
	lateRows    = 20     // the number of rows that a quiet table gets after a pause
)

func shortReads() (quiet, busy []load) {
	byKey := script{title: "a row by its key", statements: []string{"SELECT * FROM {log} WHERE id = $1"}, rows: 1}
	latest := script{title: "the latest 20 rows", statements: []string{"SELECT * FROM {log} ORDER BY id DESC LIMIT 20"}, rows: 20}
	return []load{shortRead{script: byKey}, shortRead{script: latest}}, []load{
		shortRead{script: byKey, busy: true}, shortRead{script: latest, busy: true}, shortRead{script: byKey, busy: true, elsewhere: true},
	}
}

// A cluster is a database that shows the newest rows on each of its servers.
type cluster interface {
	// secondServer returns the database on a different server from the one that the method application uses.
	secondServer() system
}

func (r shortRead) run(ctx context.Context, t *turn) ([]figure, error) {
	db, isDatabase := t.system.(database)
	c, isCluster := t.system.(cluster)
	if !isDatabase || (r.elsewhere && !isCluster) {
		return nil, nil
	}
	writers, err := openTable(ctx, t.options, db, t.log)
	if err != nil {
		return nil, err
	}
	r.statements = []string{strings.ReplaceAll(r.statements[0], "{log}", t.log)}
	r.mode, r.values = prepared, func(int) int64 { return loadedRows }
	if !r.busy {
		if err := growRowByRow(ctx, writers); err != nil {
			return nil, err
		}
		return r.script.run(ctx, t)
	}
	r.title += fmt.Sprintf(", beside %d inserts a second", busyRate)
	if r.elsewhere {
		r.title, t.system = r.title+" on another server", c.secondServer()
	}
	r.beside = writers
	return r.script.run(ctx, t)
}

// openTable creates and loads a table, and returns sessions that insert further rows.
func openTable(ctx context.Context, o *options, db database, table string) ([]*session, error) {
	insert := script{title: "insert", mode: unnamed, statements: []string{"INSERT INTO " + table + " VALUES ($1, 'placed', md5('x'))"}}
	var lastID atomic.Int64
	lastID.Store(loadedRows)
	return openEach(busyWriters, func(i int) (*session, error) {
		conn, err := db.application(ctx, o.events)
		for _, text := range []string{"CREATE TABLE " + table + " (id bigint PRIMARY KEY, kind text, body text)",
			fmt.Sprintf("INSERT INTO %s SELECT g, 'placed', md5(g::text) FROM generate_series(0, %d) g", table, loadedRows)} {
			if i == 0 && err == nil {
				err = conn.Exec(ctx, text).Close()
			}
		}
		return &session{entries: 1, call: func([]byte) error { return insert.runOnce(conn, lastID.Add(1)) }}, err
	})
}

// insertPaced inserts one writer's share of busyRate.
func insertPaced(writer *session, end time.Time) error {
	_, err := writer.runPaced(func() time.Duration { return busyWriters * time.Second / busyRate }, end)
	return err
}

// growRowByRow inserts single rows for a second. It then gives the indexes time to cover those rows, and inserts a few
// more.
func growRowByRow(ctx context.Context, writers []*session) error {
	var inserts errgroup.Group
	for _, w := range writers {
		inserts.Go(func() error { return insertPaced(w, time.Now().Add(time.Second)) })
	}
	err := inserts.Wait()
	select {
	case <-time.After(1200 * time.Millisecond):
	case <-ctx.Done():
	}
	for i := 0; i < lateRows && err == nil; i++ {
		err = writers[0].call(nil)
	}
	return err
}
