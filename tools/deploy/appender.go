//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/internal/backoff"
)

const stream = "numbers"

// appender appends rising numbers with the Go client, and keeps what was acknowledged.
type appender struct {
	access
	cancel context.CancelFunc
	done   chan struct{}

	mu      sync.Mutex // guards what follows
	acked   map[int64]int
	last    time.Time     // the time of the last acknowledgement
	longest time.Duration // the longest pause between acknowledgements since awaitProgress last returned
	trouble error         // the most recent error
}

func startAppender(to access, hosts string) *appender {
	ctx, cancel := context.WithCancel(context.Background())
	a := &appender{access: to, cancel: cancel, done: make(chan struct{}), acked: make(map[int64]int)}
	go func() {
		defer close(a.done)
		if err := a.run(ctx, hosts); err != nil {
			a.world.fail(err)
		}
	}()
	return a
}

func (a *appender) stop() {
	a.cancel()
	<-a.done
}

func (a *appender) run(ctx context.Context, hosts string) error {
	cfg, err := a.config(hosts)
	if err != nil {
		return err
	}
	c := client.NewFromConfig(cfg)
	c.Logger = slog.New(slog.DiscardHandler)
	defer c.Close()
	for number := 1; backoff.Sleep(ctx, 100*time.Millisecond); {
		claim, err := c.Campaign(ctx, stream, client.Options{Create: true})
		for ; err == nil && backoff.Sleep(ctx, 20*time.Millisecond); number++ {
			var at client.Position
			if at, err = claim.Append(ctx, []byte(strconv.Itoa(number))); err == nil {
				a.record(at.Entry, number)
			}
		}
		if claim != nil {
			err = errors.Join(err, claim.Resign(ctx))
		}
		a.mu.Lock()
		a.trouble = err
		a.mu.Unlock()
	}
	return nil
}

func (a *appender) record(id int64, number int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if earlier, taken := a.acked[id]; taken {
		a.world.fail(fmt.Errorf("both %d and %d were acknowledged as entry %d", earlier, number, id))
	}
	if len(a.acked) > 0 {
		a.longest = max(a.longest, time.Since(a.last))
	}
	a.acked[id], a.last = number, time.Now()
}

// awaitProgress waits for another acknowledgement.
func (a *appender) awaitProgress(ctx context.Context) error {
	since := time.Now()
	return await(ctx, func() error {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.last.Before(since) {
			return errors.Join(errors.New("no append is acknowledged"), a.trouble)
		}
		say("  %d entries acknowledged; the longest pause was %v", len(a.acked), a.longest.Round(time.Millisecond))
		a.longest = 0
		return nil
	})
}

// check demands that a node's own copy has every acknowledged entry, once and in order. Call it after stop.
func (a *appender) check(ctx context.Context, host string) error {
	cfg, err := a.config(host)
	if err != nil {
		return err
	}
	cfg.RuntimeParams["read_consistency"] = "local"
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var entries []string
	err = await(ctx, func() error { // retry, because this node may still be catching up with the last append
		if entries, err = readAll(ctx, cfg); err != nil {
			return err
		}
		return a.compare(entries)
	})
	if err != nil {
		return fmt.Errorf("the copy on %s: %w", host, err)
	}
	say("%s has all %d acknowledged entries, of %d", host, len(a.acked), len(entries))
	return nil
}

func readAll(ctx context.Context, cfg *pgx.ConnConfig) ([]string, error) {
	conn, err := pgx.ConnectConfig(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	rows, _ := conn.Query(ctx, "SELECT convert_from(data, 'UTF8') FROM "+stream+" WHERE entry_id >= 1 ORDER BY entry_id")
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

func (a *appender) compare(entries []string) error {
	for id, number := range a.acked {
		if id > int64(len(entries)) || entries[id-1] != strconv.Itoa(number) {
			return fmt.Errorf("entry %d is not the number %d that was acknowledged", id, number)
		}
	}
	before := 0
	for i, entry := range entries {
		number, err := strconv.Atoi(entry)
		if err != nil || number <= before {
			return fmt.Errorf("entry %d is %q, after %d", i+1, entry, before)
		}
		before = number
	}
	return nil
}
