package pghost

import (
	"crypto/tls"
	"reflect"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Files stands for the CA file and the password file of a connection string. libpq reads them for each connection, so
// a program that runs for months notices when they are replaced. pgx rereads only the client's own certificate.
type Files struct {
	connString    string
	password, cas bool // which of them to read again
}

// FilesOf returns the files of a configuration that was just parsed. It leaves out a password or CAs that the
// program has set itself after parsing.
func FilesOf(cfg *pgx.ConnConfig) Files {
	f := Files{connString: cfg.ConnString()}
	parsed, ok := f.read()
	if !ok {
		return f
	}
	f.password = cfg.Password == parsed.Password
	if source := tlsOf(parsed); len(source) > 0 {
		differs := func(c *tls.Config) bool { return !c.RootCAs.Equal(source[0].RootCAs) }
		f.cas = !slices.ContainsFunc(tlsOf(&cfg.Config), differs)
	}
	return f
}

// Reread returns a copy of cfg with what its files hold now. It is for a caller that sets no password or CAs itself.
func Reread(cfg *pgx.ConnConfig) *pgx.ConnConfig {
	cfg = cfg.Copy()
	Files{connString: cfg.ConnString(), password: true, cas: true}.Update(&cfg.Config)
	return cfg
}

// Update sets the password and the CAs of cfg, which must be a copy, to what the files hold now. cfg keeps its
// values if a file is missing or empty, because the file may be half written, or the program may have deleted it
// after use.
func (f Files) Update(cfg *pgconn.Config) {
	now, ok := f.read()
	if !ok {
		return
	}
	if f.password && now.Password != "" {
		cfg.Password = now.Password
	}
	source := tlsOf(now)
	if !f.cas || len(source) == 0 || source[0].RootCAs == nil {
		return
	}
	for _, c := range tlsOf(cfg) {
		c.RootCAs = source[0].RootCAs
		// With sslmode=verify-ca, pgx checks the chain in a closure that holds the old CAs, so replace that closure
		// too. A function that the program has installed itself has different code, and is therefore kept.
		if check := source[0].VerifyPeerCertificate; sameCode(c.VerifyPeerCertificate, check) {
			c.VerifyPeerCertificate = check
		}
	}
}

// read parses the connection string again, which rereads the files. It skips the client's certificate, whose key
// may need a passphrase that only the program knows.
func (f Files) read() (now *pgconn.Config, ok bool) {
	cfg, err := ParseConfig(with(f.connString, "sslcertmode", "disable"))
	if err != nil {
		return nil, false
	}
	return &cfg.Config, true
}

// tlsOf returns the TLS settings of all attempts that have any.
func tlsOf(cfg *pgconn.Config) (all []*tls.Config) {
	for _, attempt := range attemptsOf(cfg) {
		if attempt.TLSConfig != nil {
			all = append(all, attempt.TLSConfig)
		}
	}
	return all
}

func sameCode[F any](a, b F) bool {
	return reflect.ValueOf(a).Pointer() == reflect.ValueOf(b).Pointer()
}
