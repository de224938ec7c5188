package certs_test

import (
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/certs"
)

var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

func authority(t *testing.T, now time.Time) (*certs.Authority, certs.Pair) {
	t.Helper()
	a, pair, err := certs.NewAuthority(certs.PeriodOf(now, 10*year))
	if err != nil {
		t.Fatal(err)
	}
	return a, pair
}

func issue(t *testing.T, a *certs.Authority, kind certs.Kind, name string, from time.Time) certs.Pair {
	t.Helper()
	pair, err := a.Issue(certs.Subject{Kind: kind, Name: name, Hosts: []string{"localhost", "127.0.0.1"}}, certs.PeriodOf(from, year))
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

func presented(t *testing.T, p certs.Pair) []*x509.Certificate {
	t.Helper()
	block, _ := pem.Decode(p.Certificate)
	c, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	return []*x509.Certificate{c}
}

func write(t *testing.T, dir, name string, text []byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
		t.Fatal(err)
	}
}

func writeNode(t *testing.T, dir string, p certs.Pair) {
	t.Helper()
	write(t, dir, "node.n1.crt", p.Certificate)
	write(t, dir, "node.n1.key", p.Key)
}

// TestVerify: a certificate lets nobody in who is not meant, and the error tells its owner what to do.
func TestVerify(t *testing.T) {
	ca, caPair := authority(t, now.Add(-5*year))
	other, _ := authority(t, now)
	dir := t.TempDir()
	write(t, dir, "ca.crt", caPair.Certificate)
	writeNode(t, dir, issue(t, ca, certs.Node, "n1", now))
	d, err := certs.Open(dir, "n1", now, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		pair certs.Pair
		kind certs.Kind
		want string // part of the error, "" for none
	}{
		{issue(t, ca, certs.User, "app", now), certs.User, ""},
		{issue(t, ca, certs.Node, "n2", now), certs.Node, ""},
		{issue(t, ca, certs.Node, "n2", now), certs.User, "not for a user, but for a node"},
		{issue(t, ca, certs.User, "app", now), certs.Node, "not for a node, but for a user"},
		{issue(t, ca, certs.User, "app", now.Add(-2*year)), certs.User, "has expired at 2025-03-01"},
		{issue(t, ca, certs.User, "app", now.Add(day)), certs.User, "not valid before 2026-03-02 11:00 UTC, and it is 2026-03-01 12:00 UTC here"},
		{issue(t, other, certs.User, "app", now), certs.User, "which is not a CA of this cluster"},
		{issue(t, other, certs.Node, "n2", now), certs.Node, "which is not a CA of this cluster"},
		{caPair, certs.User, "not for a user"},
		{caPair, certs.Node, "not for a node"},
	} {
		chain := presented(t, test.pair)
		name, err := d.Current().Verify(chain, test.kind, now)
		switch {
		case test.want == "" && (err != nil || name != chain[0].Subject.CommonName):
			t.Errorf("%q for a %v: %q, %v", chain[0].Subject.CommonName, test.kind, name, err)
		case test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)):
			t.Errorf("%q for a %v: %v, want an error with %q", chain[0].Subject.CommonName, test.kind, err, test.want)
		}
	}
	if _, err := d.Current().Verify(nil, certs.User, now); err != certs.ErrNone {
		t.Errorf("without a certificate: %v", err)
	}
}

// TestRefresh: a node takes over renewed files, and goes on with the old ones while they do not belong together.
func TestRefresh(t *testing.T) {
	ca, caPair := authority(t, now)
	other, _ := authority(t, now)
	dir, log := t.TempDir(), new(strings.Builder)
	write(t, dir, "ca.crt", caPair.Certificate)
	writeNode(t, dir, issue(t, ca, certs.Node, "n1", now))
	d, err := certs.Open(dir, "n1", now, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	first := d.Current()
	logged := func(text string, times int) {
		t.Helper()
		if got := strings.Count(log.String(), text); got != times {
			t.Errorf("the log has %q %d times, want %d:\n%s", text, got, times, log)
		}
	}
	kept := func(what string) {
		t.Helper()
		d.Refresh(now)
		if d.Current() != first {
			t.Errorf("%s replaced the certificate", what)
		}
	}
	kept("nothing")
	logged("WARN", 0)

	second := issue(t, ca, certs.Node, "n1", now.Add(10*day))
	write(t, dir, "node.n1.crt", second.Certificate)
	kept("half a renewal")
	kept("half a renewal")
	logged("continues with the previous ones", 1)
	writeNode(t, dir, issue(t, other, certs.Node, "n1", now))
	kept("the certificate of another CA")
	logged("is not a CA of this cluster", 1)
	if err := os.Remove(filepath.Join(dir, "node.n1.key")); err != nil {
		t.Fatal(err)
	}
	kept("a missing key")

	writeNode(t, dir, second)
	kept("a certificate of tomorrow")
	d.Refresh(now.Add(11 * day))
	if got := d.Current().Expires; d.Current() == first || !got.Equal(now.Add(10*day+year)) {
		t.Errorf("the renewed certificate is not in use, or ends at %v", got)
	}
	logged("reloaded the certificates", 1)

	d.Refresh(secondEnd(31))
	logged("expires soon", 0)
	d.Refresh(secondEnd(29))
	d.Refresh(secondEnd(29).Add(time.Hour))
	logged("expires soon", 1)
	d.Refresh(secondEnd(28))
	logged("expires soon", 2)

	d.Refresh(secondEnd(0).Add(-time.Minute))
	logged("is not ready", 0)
	d.Refresh(secondEnd(0).Add(time.Minute))
	d.Refresh(secondEnd(0).Add(time.Hour))
	logged("the certificate of this node expired at 2027-03-11", 1)
}

// secondEnd is some days before the end of the second certificate of TestRefresh.
func secondEnd(days int) time.Time {
	return now.Add(10*day + year - time.Duration(days)*day)
}

// TestOpen: a node does not start with certificates that others would refuse.
func TestOpen(t *testing.T) {
	ca, caPair := authority(t, now.Add(-5*year))
	for _, test := range []struct {
		pair certs.Pair
		want string
	}{
		{issue(t, ca, certs.Node, "n1", now.Add(-2*year)), "has expired"},
		{issue(t, ca, certs.User, "n1", now), "not for a node"},
		{certs.Pair{Certificate: issue(t, ca, certs.Node, "n1", now).Certificate, Key: issue(t, ca, certs.Node, "n1", now).Key}, "private key does not match"},
	} {
		dir := t.TempDir()
		write(t, dir, "ca.crt", caPair.Certificate)
		writeNode(t, dir, test.pair)
		_, err := certs.Open(dir, "n1", now, slog.New(slog.DiscardHandler))
		if err == nil || !strings.Contains(err.Error(), test.want) || !strings.Contains(err.Error(), "node.n1.crt") {
			t.Errorf("%v, want an error with %q and the file", err, test.want)
		}
	}
	if _, err := certs.Open(t.TempDir(), "n1", now, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "ca.crt") {
		t.Errorf("an empty directory: %v", err)
	}
}
