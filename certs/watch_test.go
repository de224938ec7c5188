package certs_test

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
)

// TestWatch: retiring a CA ends the connections that depend on it, once each, and no others.
func TestWatch(t *testing.T) {
	current, old := certstest.New(t), certstest.New(t)
	current.Add(certs.Node, "n1")
	current.Trust(old)
	d := current.Open("n1")
	var ended []string
	watch := func(ca *certstest.CA, name string) (stop func()) {
		pair, err := tls.LoadX509KeyPair(ca.Add(certs.User, name))
		if err != nil {
			t.Fatal(err)
		}
		return d.Watch([]*x509.Certificate{pair.Leaf}, certs.User, func(error) { ended = append(ended, name) })
	}
	watch(current, "renewed")
	watch(old, "stolen")
	watch(old, "closed")()
	current.Trust()
	d.Refresh(time.Now())
	watch(old, "late") // its handshake came before the reload
	current.Add(certs.Node, "n1")
	d.Refresh(time.Now())
	if want := []string{"stolen", "late"}; !slices.Equal(ended, want) {
		t.Errorf("ended %q, want %q", ended, want)
	}
}

// A CA that is signed again with its own key begins later than the connections that depend on it.
func TestWatchOutlastsExtendedCA(t *testing.T) {
	now := time.Now()
	old, pair, err := certs.NewAuthority(certs.PeriodOf(now, time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	own, err := tls.X509KeyPair(pair.Certificate, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	node, err := old.Issue(certs.Subject{Kind: certs.Node, Name: "n1", Hosts: []string{"localhost"}}, certs.PeriodOf(now, time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	write := func(name string, text []byte) {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(certs.CAFile, pair.Certificate)
	write(certs.File(certs.Node, "n1", "crt"), node.Certificate)
	write(certs.File(certs.Node, "n1", "key"), node.Key)
	d, err := certs.Open(dir, "n1", now, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	d.Watch([]*x509.Certificate{d.Current().Certificate.Leaf}, certs.Node, func(err error) { t.Errorf("ended: %v", err) })

	extended := *old.Certificate
	extended.NotBefore, extended.NotAfter = time.Now().Truncate(time.Second).Add(time.Second), now.Add(24*time.Hour)
	der, err := x509.CreateCertificate(rand.Reader, &extended, &extended, extended.PublicKey, own.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Until(extended.NotBefore))
	before := d.Current()
	write(certs.CAFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	d.Refresh(time.Now())
	if d.Current() == before {
		t.Error("the files were not reloaded")
	}
}
