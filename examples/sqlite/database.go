package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs"

	"github.com/walle-log/walle/client"
)

// database is a replicated SQLite database. It is safe for concurrent use.
type database struct {
	cache   *cache
	replica *client.Replica
}

// update runs fn as one transaction, and returns when its changes are on a majority of the nodes. It works only on the
// leader. If it fails with any error but client.ErrUnknown, fn had no effect.
//
// SQLite writes to a draft, an overlay of changed pages in memory. So the local file never holds a page that is not in
// the log, and a failed commit leaves nothing to undo. The replica runs one update at a time, and applies nothing
// meanwhile.
func (db *database) update(ctx context.Context, fn func(*sqlite3.Conn) error) error {
	return db.replica.Update(ctx, func(commit func([]byte) (client.Position, error)) error {
		draft, err := db.cache.newDraft()
		if err != nil {
			return err
		}
		if err := connect(ctx, draft, "rw", fn); err != nil || len(draft.pages) == 0 {
			return err
		}
		command := draft.encode()
		at, err := commit(command)
		if err != nil {
			return err
		}
		if _, err := db.cache.apply(at, command); err != nil { // it is committed, so it must not look refused
			return errors.Join(err, client.ErrUnknown, client.ErrRebuild)
		}
		return nil
	})
}

// view runs fn on the local file, on any instance. It sees whole transactions, but it may miss the latest ones unless
// you call replica.Sync first.
func (db *database) view(ctx context.Context, fn func(*sqlite3.Conn) error) error {
	db.cache.mu.RLock()
	defer db.cache.mu.RUnlock()
	draft, err := db.cache.newDraft()
	if err != nil {
		return err
	}
	return connect(ctx, draft, "ro", fn)
}

// connect calls fn with a new connection to the draft.
func connect(ctx context.Context, d *draft, mode string, fn func(*sqlite3.Conn) error) (err error) {
	name := fmt.Sprintf("draft-%p", d)
	vfs.Register(name, draftVFS{d})
	defer vfs.Unregister(name)
	conn, err := sqlite3.OpenContext(ctx, "file:main?vfs="+name+"&mode="+mode)
	if err != nil {
		return err
	}
	defer func() {
		if p := recover(); p != nil { // the driver panics when a connection runs out of memory
			err = fmt.Errorf("%w: %v", sqlite3.ABORT, p)
		}
		err = errors.Join(err, conn.Close())
	}()
	conn.SetInterrupt(ctx)
	if _, err := conn.Config(sqlite3.DBCONFIG_DEFENSIVE, true); err != nil { // SQL cannot corrupt the file
		return err
	}
	if err := fn(conn); err != nil {
		return err
	}
	if !conn.GetAutocommit() {
		return fmt.Errorf("%w: BEGIN without COMMIT", sqlite3.MISUSE)
	}
	return nil
}
