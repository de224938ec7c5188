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

// busyLookups reads rows by their primary key, from a table that takes new rows meanwhile. The other reads have quiet
// relations, whose indexes are complete.
type busyLookups struct{}

const (
	busyRows    = 50_000 // that the table has before the turn
	busyRate    = 500    // inserts a second
	busyWriters = 4      // enough to keep that rate when the readers slow each insert
)

func (busyLookups) run(ctx context.Context, o *options, sys system, log string) ([]figure, error) {
	db, ok := sys.(database)
	if !ok {
		return nil, nil
	}
	on := func(text string) string { return strings.ReplaceAll(text, "{log}", log) }
	insert := script{title: "insert", mode: unnamed, statements: []string{on("INSERT INTO {log} VALUES ($1, 'placed', md5('x'))")}}
	var lastID atomic.Int64
	lastID.Store(busyRows)
	writers, err := openEach(busyWriters, func(i int) (*session, error) {
		conn, err := db.application(ctx, o.events)
		for _, text := range []string{"CREATE TABLE {log} (id bigint PRIMARY KEY, kind text, body text)",
			fmt.Sprintf("INSERT INTO {log} SELECT g, 'placed', md5(g::text) FROM generate_series(0, %d) g", busyRows)} {
			if i == 0 && err == nil {
				err = conn.Exec(ctx, on(text)).Close()
			}
		}
		return &session{entries: 1, call: func([]byte) error { return insert.runOnce(conn, lastID.Add(1)) }}, err
	})
	if err != nil {
		return nil, err
	}
	awaitIdle(ctx, o.settle)
	var inserts errgroup.Group
	end := time.Now().Add(o.duration)
	for _, w := range writers {
		inserts.Go(func() error {
			_, err := w.runPaced(busyWriters*time.Second/busyRate, end)
			return err
		})
	}
	atOnce := *o
	atOnce.settle = 0
	lookup := script{title: fmt.Sprintf("a row by its key, beside %d inserts a second", busyRate), mode: prepared, rows: 1,
		values: func(int) int64 { return busyRows }, statements: []string{on("SELECT * FROM {log} WHERE id = $1")}}
	figures, err := lookup.run(ctx, &atOnce, sys, log)
	return figures, errors.Join(err, inserts.Wait())
}
