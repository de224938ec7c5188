package certs

import (
	"crypto/x509"
	"maps"
	"slices"
	"sync"
	"time"
)

// watched is the certificate at the other end of an open connection.
type watched struct {
	presented  []*x509.Certificate
	kind       Kind
	since      time.Time
	distrusted func(reason error)
}

// watchList has the certificates that a Directory verifies again when its files change.
type watchList struct {
	mu  sync.Mutex // guards all
	all map[*watched]struct{}
}

// Watch calls distrusted once if the CA of a verified certificate leaves ca.crt before stop is called. The caller then
// closes the connection. Otherwise a connection that was opened with a stolen key could stay open for ever. distrusted
// must not block.
//
// Expiry ends no connection, as in PostgreSQL: the owner of a certificate has usually renewed it long before it
// expires.
func (d *Directory) Watch(presented []*x509.Certificate, kind Kind, distrusted func(reason error)) (stop func()) {
	w := &watched{presented: presented, kind: kind, since: time.Now(), distrusted: distrusted}
	d.watches.add(w)
	d.recheck(w) // the files may have changed since the handshake
	return func() { d.watches.remove(w) }
}

func (d *Directory) recheck(w *watched) {
	_, err := d.Current().Verify(w.presented, w.kind, w.since)
	if err != nil { // a CA that was reissued with the same key is valid only from a later time
		_, err = d.Current().Verify(w.presented, w.kind, earlier(time.Now(), w.presented[0].NotAfter))
	}
	if err != nil && d.watches.remove(w) {
		d.log.Warn("closing a connection whose certificate is no longer trusted", "kind", w.kind, "reason", err)
		w.distrusted(err)
	}
}

func earlier(a, b time.Time) time.Time { return slices.MinFunc([]time.Time{a, b}, time.Time.Compare) }

func (l *watchList) add(w *watched) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.all == nil {
		l.all = make(map[*watched]struct{})
	}
	l.all[w] = struct{}{}
}

// remove takes w out of the list, and reports whether w was in the list.
func (l *watchList) remove(w *watched) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, found := l.all[w]
	delete(l.all, w)
	return found
}

func (l *watchList) list() []*watched {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.all))
}
