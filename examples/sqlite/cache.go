package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/walle-log/walle/client"
)

// cache is the local database file, and the state machine. It is never synced: each start rebuilds it from the log.
type cache struct {
	dir string

	mu   sync.RWMutex // a view holds it for reading; apply and restore hold it for writing
	file *os.File
	torn error // not nil after apply has failed halfway

	entry, latest int64 // the file's current and highest position in the log; they differ during a rebuild
}

var errRebuilding = errors.New("the database is being rebuilt from the log")

// newCache starts with an empty database.
func newCache(dir string) (*cache, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	c := &cache{dir: dir}
	return c, c.restore(client.Position{}, strings.NewReader(""))
}

// state describes the cache to Replicate. The commands of Update have no names, so the name "pages", which has no
// function, stands for their format. A version with another format would add a name, and write the new format only
// once that name is enabled.
func (c *cache) state() client.State {
	formats := map[string]func(client.Command) (any, error){"pages": nil}
	return client.State{Commands: formats, Apply: c.apply, Snapshot: c.snapshot, Restore: c.restore}
}

func (c *cache) newDraft() (*draft, error) {
	if c.torn != nil {
		return nil, c.torn
	}
	if c.entry < c.latest { // the rebuild may have begun after the caller's Sync
		return nil, errRebuilding
	}
	info, err := c.file.Stat()
	if err != nil {
		return nil, err
	}
	return &draft{base: c.file, size: info.Size(), pages: map[int64][]byte{}}, nil
}

// apply writes the pages of a transaction.
func (c *cache) apply(at client.Position, command []byte) (any, error) {
	d, err := decodeDraft(command)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.torn = d.writeTo(c.file)
	c.entry, c.latest = at.Entry, max(c.latest, at.Entry)
	return nil, c.torn
}

// snapshot copies the file, so that transactions can go on while the copy is appended to the log.
func (c *cache) snapshot() (func(io.Writer) error, error) {
	copied, err := os.CreateTemp(c.dir, "snapshot")
	if err != nil {
		return nil, err
	}
	if err := errors.Join(os.Remove(copied.Name()), copyFile(copied, c.file)); err != nil {
		return nil, errors.Join(err, copied.Close())
	}
	return func(w io.Writer) error { return errors.Join(copyFile(w, copied), copied.Close()) }, nil
}

func copyFile(w io.Writer, file *os.File) error {
	_, err := file.Seek(0, io.SeekStart)
	if err == nil {
		_, err = io.Copy(w, file)
	}
	return err
}

// restore fills a new file. Views use the old one, which no longer has a name, until the new one is complete.
func (c *cache) restore(at client.Position, r io.Reader) error {
	path := filepath.Join(c.dir, "cache.db")
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if _, err := io.Copy(file, r); err != nil {
		return errors.Join(err, file.Close())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.file != nil {
		c.file.Close()
	}
	c.file, c.torn = file, nil
	c.entry, c.latest = at.Entry, max(c.latest, at.Entry)
	return nil
}
