package certs

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"
)

// The files of the CA.
const (
	CAFile    = "ca.crt"
	CAKeyFile = "ca.key"
)

// File returns the name of a file of a node or user, with the given ending, which is crt, key or pk8.
func File(k Kind, name, ending string) string { return fmt.Sprintf("%v.%s.%s", k, name, ending) }

// Directory has the certificates of a running node, and reloads files that were renewed.
type Directory struct {
	path, node string
	log        *slog.Logger
	current    atomic.Pointer[Set]
	watches    watchList

	mu        sync.Mutex // guards what follows
	files     files      // the files that current was made from
	complaint string     // the most recently logged reason why the files on the disk are not in use
	warned    time.Time  // when the last warning about a certificate's expiry was logged
}

// Open reads the certificates of a node.
func Open(path, node string, now time.Time, log *slog.Logger) (*Directory, error) {
	d := &Directory{path: path, node: node, log: log}
	f, err := d.read()
	if err != nil {
		return nil, err
	}
	set, err := newSet(f, now)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", d.file("crt"), err)
	}
	d.files = f
	d.current.Store(set)
	d.warn(set, now)
	if info, err := os.Stat(d.file("key")); err == nil && info.Mode().Perm()&0o007 != 0 {
		log.Warn("every user of this machine can read the key of the node: chmod 600 helps", "file", d.file("key"))
	}
	return d, nil
}

// Current returns the certificates that are in use now. Any goroutine may call it.
func (d *Directory) Current() *Set { return d.current.Load() }

func (d *Directory) file(ending string) string {
	return filepath.Join(d.path, File(Node, d.node, ending))
}

func (d *Directory) read() (f files, err error) {
	for _, part := range []struct {
		name string
		text *[]byte
	}{{filepath.Join(d.path, CAFile), &f.ca}, {d.file("crt"), &f.certificate}, {d.file("key"), &f.key}} {
		if *part.text, err = os.ReadFile(part.name); err != nil {
			return f, err
		}
	}
	return f, nil
}

// RefreshEvery is how often a node looks for renewed files.
const RefreshEvery = 10 * time.Second

// Refresh reloads the files if they have changed. It ignores files that do not match each other, as happens when a
// renewal is under way or has failed. Refresh also logs a warning when a certificate is about to expire.
func (d *Directory) Refresh(now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f, err := d.read()
	changed := err == nil && !f.equal(d.files)
	if changed {
		var set *Set
		if set, err = newSet(f, now); err == nil {
			d.files, d.warned = f, time.Time{}
			d.current.Store(set)
			d.log.Info("reloaded the certificates", "directory", d.path, "expires", set.Expires)
			for _, w := range d.watches.list() {
				d.recheck(w)
			}
		}
	}
	complaint := ""
	if err != nil {
		complaint = err.Error()
	}
	if complaint != "" && complaint != d.complaint {
		d.log.Warn("cannot use the certificates on the disk, and continues with the previous ones", "directory", d.path, "reason", complaint)
	}
	d.complaint = complaint
	d.warn(d.Current(), now)
}

func (f files) equal(g files) bool {
	return bytes.Equal(f.ca, g.ca) && bytes.Equal(f.certificate, g.certificate) && bytes.Equal(f.key, g.key)
}

const (
	// warnBefore is how long before a certificate's expiry the warnings in the log begin.
	warnBefore = 30 * 24 * time.Hour
	warnEvery  = 24 * time.Hour
)

func (d *Directory) warn(s *Set, now time.Time) {
	justExpired := now.After(s.Expires) && !d.warned.After(s.Expires)
	if !justExpired && (s.Expires.Sub(now) > warnBefore || now.Sub(d.warned) < warnEvery) {
		return
	}
	d.warned = now
	if err := s.CheckExpiry(now); err != nil {
		d.log.Error("this node is not ready", "reason", err, "file", d.file("crt"))
		return
	}
	d.log.Warn("a certificate expires soon: renew it with walle cert --renew", "file", d.file("crt"), "expires", s.Expires)
}
