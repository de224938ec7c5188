package pghost

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writeFiles writes a password file, and a CA file with the certificate that it returns.
func writeFiles(t *testing.T, password string) *x509.Certificate {
	public, private, err := ed25519.GenerateKey(nil)
	must(t, err)
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	must(t, err)
	must(t, os.WriteFile("ca.crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	must(t, os.WriteFile("pgpass", []byte("*:*:*:*:"+password+"\n"), 0o600))
	cert, err := x509.ParseCertificate(der)
	must(t, err)
	return cert
}

// trusts reports whether all hosts of cfg accept a certificate.
func trusts(cfg *pgconn.Config, cert *x509.Certificate) bool {
	for _, c := range tlsOf(cfg) {
		_, err := cert.Verify(x509.VerifyOptions{Roots: c.RootCAs})
		if c.InsecureSkipVerify {
			err = c.VerifyPeerCertificate([][]byte{cert.Raw}, nil)
		}
		if err != nil {
			return false
		}
	}
	return true
}

// A connection must use the present files, but not in place of what the program has set itself.
func TestFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	const url = "postgres://app@a,b/walle?passfile=pgpass&sslrootcert=ca.crt&sslmode="
	pin := func([][]byte, [][]*x509.Certificate) error { return errors.New("not the pinned certificate") }
	for name, c := range map[string]struct {
		text, password string
		adjust         func(*pgx.ConnConfig)
		trustsNew      bool
	}{
		"verify-full":  {url + "verify-full", "new", func(*pgx.ConnConfig) {}, true},
		"verify-ca":    {url + "verify-ca", "new", func(*pgx.ConnConfig) {}, true},
		"keywords":     {"host=a passfile=pgpass sslrootcert=ca.crt sslmode=require", "new", func(*pgx.ConnConfig) {}, true},
		"own password": {url + "verify-full", "own", func(cfg *pgx.ConnConfig) { cfg.Password = "own" }, true},
		"own CAs":      {url + "verify-full", "new", func(cfg *pgx.ConnConfig) { cfg.TLSConfig.RootCAs = x509.NewCertPool() }, false},
		"own check":    {url + "verify-ca", "new", func(cfg *pgx.ConnConfig) { cfg.TLSConfig.VerifyPeerCertificate = pin }, false},
	} {
		old := writeFiles(t, "old")
		cfg, err := ParseConfig(c.text)
		must(t, err)
		c.adjust(cfg)
		files, next := FilesOf(cfg), writeFiles(t, "new")
		files.Update(&cfg.Config)
		if cfg.Password != c.password || trusts(&cfg.Config, next) != c.trustsNew || trusts(&cfg.Config, old) {
			t.Errorf("%s: password %q; trusts the old CA: %v, and the new one: %v",
				name, cfg.Password, trusts(&cfg.Config, old), trusts(&cfg.Config, next))
		}
	}
}

// A file that is empty while it is being replaced must not take away what a program has.
func TestRereadEmptyFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	ca := writeFiles(t, "old")
	cfg, err := ParseConfig("host=a passfile=pgpass sslrootcert=ca.crt sslmode=verify-full")
	must(t, err)
	for _, file := range []string{"pgpass", "ca.crt"} {
		must(t, os.WriteFile(file, nil, 0o600))
		if now := Reread(cfg); now.Password != "old" || !trusts(&now.Config, ca) {
			t.Errorf("with an empty %s: password %q; trusts the CA: %v", file, now.Password, trusts(&now.Config, ca))
		}
	}
}
