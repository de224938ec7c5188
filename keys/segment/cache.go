package segment

import (
	"errors"
	"sync"
	"sync/atomic"
)

// cachedFiles is how many files a Cache keeps open. That is enough for two or three large streams.
const cachedFiles = 32

// Cache is a Dir that keeps some files open, since opening a segment takes longer than searching it.
type Cache struct {
	Dir
	mu   sync.Mutex // guards open, and is held while a file is opened, so that Remove finds it
	open map[string]*sharedFile
}

// NewCache returns a cache of the files of dir.
func NewCache(dir Dir) *Cache { return &Cache{Dir: dir, open: make(map[string]*sharedFile)} }

// sharedFile is a reference-counted file. The cache holds one of the references, and the last Close closes the file.
type sharedFile struct {
	File
	users atomic.Int32
}

func (f *sharedFile) Close() error {
	if f.users.Add(-1) > 0 {
		return nil
	}
	return f.File.Close()
}

// Open implements Dir.
func (c *Cache) Open(name string) (File, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.open[name]
	if f == nil {
		file, err := c.Dir.Open(name)
		if err != nil {
			return nil, err
		}
		c.shrinkLocked(cachedFiles - 1)
		f = &sharedFile{File: file}
		f.users.Add(1)
		c.open[name] = f
	}
	f.users.Add(1)
	return f, nil
}

// shrinkLocked closes random files until at most n are left.
func (c *Cache) shrinkLocked(n int) {
	for name, f := range c.open {
		if len(c.open) <= n {
			return
		}
		delete(c.open, name)
		_ = f.Close() // closing a read-only file cannot lose anything
	}
}

// Remove implements Dir.
func (c *Cache) Remove(name string) error {
	err := c.Dir.Remove(name)
	c.mu.Lock()
	f := c.open[name]
	delete(c.open, name)
	c.mu.Unlock()
	if f != nil {
		return errors.Join(err, f.Close()) // closing frees the disk space, which is too slow to do under the mutex
	}
	return err
}

// Close closes the files that no reader uses.
func (c *Cache) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shrinkLocked(0)
}
