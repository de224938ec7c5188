// Package certstest makes certificates for tests of other packages.
//
// To test it: go test ./certs
package certstest

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/certs"
)

// CA is a certificate authority whose directory is removed when the test ends.
type CA struct {
	t           testing.TB
	Dir         string
	authority   *certs.Authority
	certificate []byte
}

// valid is how long the certificates last.
const valid = 400 * 24 * time.Hour

// New makes a CA.
func New(t testing.TB) *CA {
	t.Helper()
	return NewAt(t, time.Now())
}

// NewAt is like New, but takes the time at which the CA is created.
func NewAt(t testing.TB, now time.Time) *CA {
	t.Helper()
	ca := &CA{t: t, Dir: t.TempDir()}
	var err error
	var pair certs.Pair
	if ca.authority, pair, err = certs.NewAuthority(certs.PeriodOf(now, valid)); err != nil {
		t.Fatal(err)
	}
	ca.certificate = pair.Certificate
	ca.Trust()
	return ca
}

// Add makes a certificate that is valid from now on, for localhost and 127.0.0.1, and returns its two files.
func (ca *CA) Add(k certs.Kind, name string) (crt, key string) {
	ca.t.Helper()
	return ca.AddAt(k, name, time.Now())
}

// AddAt is like Add, but takes the time at which the certificate is issued.
func (ca *CA) AddAt(k certs.Kind, name string, now time.Time) (crt, key string) {
	ca.t.Helper()
	pair, err := ca.authority.Issue(certs.Subject{Kind: k, Name: name, Hosts: []string{"localhost", "127.0.0.1"}}, certs.PeriodOf(now, valid))
	if err != nil {
		ca.t.Fatal(err)
	}
	return ca.write(certs.File(k, name, "crt"), pair.Certificate), ca.write(certs.File(k, name, "key"), pair.Key)
}

// Open returns the certificates of a node. Add must have been called for that node.
func (ca *CA) Open(node string) *certs.Directory {
	ca.t.Helper()
	d, err := certs.Open(ca.Dir, node, time.Now(), slog.New(slog.DiscardHandler))
	if err != nil {
		ca.t.Fatal(err)
	}
	return d
}

// Trust rewrites ca.crt so that it holds only this CA and the CAs that are passed as arguments.
func (ca *CA) Trust(others ...*CA) {
	ca.t.Helper()
	text := slices.Clone(ca.certificate)
	for _, other := range others {
		text = append(text, other.certificate...)
	}
	ca.write(certs.CAFile, text)
}

func (ca *CA) write(name string, text []byte) string {
	ca.t.Helper()
	path := filepath.Join(ca.Dir, name)
	if err := os.WriteFile(path, text, 0o600); err != nil {
		ca.t.Fatal(err)
	}
	return path
}
