package main

import (
	"context"
	"errors"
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
	busy      bool // the table takes new rows meanwhile; otherwise it has taken its last ones before the turn
	elsewhere bool // the readers use another server than the writers
}

const (
	loadedRows  = 50_000 // that the table gets at once
	busyRate    = 500    // inserts a second
	busyWriters = 4      // enough to keep that rate when the readers slow each insert
	lateRows    = 20     // that a quiet table gets after a pause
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
	// secondServer returns the database on another server than the one that application uses.
	secondServer() system
}

func (r shortRead) run(ctx context.Context, o *options, sys system, log string) ([]figure, error) {
	db, isDatabase := sys.(database)
	c, isCluster := sys.(cluster)
	if !isDatabase || (r.elsewhere && !isCluster) {
		return nil, nil
	}
	writers, err := openTable(ctx, o, db, log)
	if err != nil {
		return nil, err
	}
	r.statements = []string{strings.ReplaceAll(r.statements[0], "{log}", log)}
	r.mode, r.values, r.metered = prepared, func(int) int64 { return loadedRows }, true
	if !r.busy {
		if err := growRowByRow(ctx, writers); err != nil {
			return nil, err
		}
		return r.script.run(ctx, o, sys, log)
	}
	r.title += fmt.Sprintf(", beside %d inserts a second", busyRate)
	if r.elsewhere {
		r.title, sys = r.title+" on another server", c.secondServer()
	}
	awaitIdle(ctx, o.settle)
	inserts := insertPaced(writers, o.duration)
	atOnce := *o
	atOnce.settle = 0
	figures, err := r.script.run(ctx, &atOnce, sys, log)
	return figures, errors.Join(err, inserts.Wait())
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

func insertPaced(writers []*session, d time.Duration) *errgroup.Group {
	inserts, end := new(errgroup.Group), time.Now().Add(d)
	for _, w := range writers {
		inserts.Go(func() error {
			_, err := w.runPaced(busyWriters*time.Second/busyRate, end)
			return err
		})
	}
	return inserts
}

// growRowByRow inserts single rows for a second, and a few more once the indexes have had time for those.
func growRowByRow(ctx context.Context, writers []*session) error {
	err := insertPaced(writers, time.Second).Wait()
	select {
	case <-time.After(1200 * time.Millisecond):
	case <-ctx.Done():
	}
	for i := 0; i < lateRows && err == nil; i++ {
		err = writers[0].call(nil)
	}
	return err
}
