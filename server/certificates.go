package server

import (
	"cmp"
	"context"
	"os"
	"sync"
	"time"

	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/engine/store/datadir"
)

// certKeeper holds the certificates of a running node, and reloads them periodically to pick up renewed ones.
type certKeeper struct {
	*certs.Directory
	stop    chan struct{}
	running sync.WaitGroup
}

// openCerts reads the certificates of --certs. It is the first step of a start, because this is where a new
// configuration is most likely to fail.
func (s *server) openCerts(context.Context) error {
	if s.cfg.Certs == "" {
		return nil
	}
	id, _ := datadir.Inspect(nil, s.cfg.Data) // errors are reported later, when the directory is opened
	d, err := certs.Open(s.cfg.Certs, cmp.Or(s.cfg.Node, id.Name, "n1"), time.Now(), s.log)
	if err != nil {
		return err
	}
	s.certs = &certKeeper{Directory: d, stop: make(chan struct{})}
	s.certs.running.Go(func() { s.certs.refresh(s.cfg.Reloads) })
	return nil
}

func (k *certKeeper) refresh(reloads <-chan os.Signal) {
	tick := time.NewTicker(certs.RefreshEvery)
	defer tick.Stop()
	for {
		select {
		case now := <-tick.C:
			k.Refresh(now)
		case <-reloads:
			k.Refresh(time.Now())
		case <-k.stop:
			return
		}
	}
}

func (k *certKeeper) close() {
	close(k.stop)
	k.running.Wait()
}

// certificates returns the node's certificates, or nil without --certs.
func (s *server) certificates() *certs.Directory {
	if s.certs == nil {
		return nil
	}
	return s.certs.Directory
}
