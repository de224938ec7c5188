package server

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/internal/fileid"
)

// storeRetryTimeout is how long a failed request to the archive is retried. It is short because a query may be
// waiting.
const storeRetryTimeout = 5 * time.Second

func (s *server) openArchive() {
	s.archive = archive.Open(archive.Config{
		Catalog: s.catalog, Engine: s.engine, Meta: s.store, Self: s.self.ID, Site: s.site(), Peers: s.net, Alive: s.reaches,
		Open: (&objectStores{data: s.cfg.Data}).open, Random: rand.Uint64, Logger: s.log, CacheBytes: s.cfg.archiveCache(),
	})
	s.archive.Register(&s.calls)
}

// site identifies the data directory, so that the archive can tell it from a copy. It uses the inode of the lock file,
// which the store never replaces. The directory's own inode would not change if its files were swapped for copies.
func (s *server) site() (site timeline.Site) {
	dir, err := filepath.Abs(s.cfg.Data)
	if err != nil {
		dir = s.cfg.Data
	}
	id, err := fileid.Of(filepath.Join(dir, datadir.LockName))
	if err != nil {
		s.log.Warn("this node cannot tell its data directory from a copy", "reason", err)
	}
	site.Home = fmt.Sprintf("%s at %s, %q, %s", s.self.Name, s.self.Addr, dir, id.Inode)
	if id.Volume != "" {
		site.Mount = id.Volume + ", " + id.Inode
	}
	return site
}

// objectStores opens the locations of the archive.
type objectStores struct {
	data   string   // the node's data directory
	mounts sync.Map // maps a path to its *place.Mount, which counts the calls that hang there
}

func (o *objectStores) open(ctx context.Context, at state.Location) (archive.Store, error) {
	if !filepath.IsAbs(at.URL) {
		return place.Open(ctx, at.URL, place.Options{Endpoint: at.Endpoint, RetryTimeout: storeRetryTimeout})
	}
	known, _ := o.mounts.LoadOrStore(at.URL, place.NewMount(at.URL))
	mount := known.(*place.Mount)
	return mount, mount.Check(ctx, func() error {
		if isWithin(at.URL, o.data) {
			return fmt.Errorf("%s is inside the node's data directory, and would be lost with it", at.URL)
		}
		return nil
	})
}

// isWithin reports whether an absolute path, which need not exist, leads into a directory.
func isWithin(path, dir string) bool {
	outer, err := os.Stat(dir)
	if err != nil {
		return false
	}
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if resolved, err := filepath.EvalSymlinks(path); err == nil {
			path = resolved
		}
		if info, err := os.Stat(path); err == nil && os.SameFile(info, outer) {
			return true
		}
	}
	return false
}

// setArchive makes d.Archive the archive of the demo's cluster, creating the directory if needed.
func (d *Demo) setArchive(ctx context.Context, s *server) error {
	dir, err := filepath.Abs(d.Archive)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	if err := s.archive.Set(ctx, state.Location{URL: dir}, archive.Departure{}); err != nil {
		return err
	}
	fmt.Fprintf(d.Out, "  streams WITH (local_retention = '10s') keep their older entries in %s\n", dir)
	return nil
}
