package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/pflag"

	"github.com/walle-log/walle/internal/pghost"
)

// demoDSN is the address of the nodes of walle demo.
const demoDSN = "127.0.0.1:7432,127.0.0.1:7442,127.0.0.1:7452/walle"

// Flags are the flags with which every client command finds its cluster.
type Flags struct {
	DSN   string // may contain a password
	Certs string // directory

	Hints bool // set by the command itself, if it wants all notices with their hints
}

// Register adds --dsn and --certs to the flags of a command. A DSN that is already set is the default.
func (f *Flags) Register(set *pflag.FlagSet) {
	set.StringVar(&f.DSN, "dsn", f.DSN,
		"`address` of the cluster: host:port, a URL or keyword=value pairs; several hosts are tried in turn")
	set.StringVar(&f.Certs, "certs", "",
		"`directory` with ca.crt and the certificate of the role, as written by walle cert")
}

// CheckNamesCluster returns an error if --dsn would leave the choice of the cluster to the environment, or to a default.
func (f Flags) CheckNamesCluster() error {
	p, err := parseDSN(f.DSN)
	if err != nil {
		return fmt.Errorf("--dsn: %w", err)
	}
	if slices.Contains(strings.Split(cmp.Or(p["host"], p["hostaddr"]), ","), "") && p["service"] == "" {
		return errors.New("--dsn must name a host or a service: this command does not take the cluster from the environment")
	}
	return nil
}

// Config returns the configuration of a session. Settings that the flags omit come from libpq's environment variables.
// If neither gives an address, Config uses that of walle demo. notice, unless nil, receives the session's notices.
func (f Flags) Config(notice func(string)) (*pgx.ConnConfig, error) {
	return f.config(parameters{"dbname": database}, notice)
}

// config is like Config, but also takes defaults. A default applies to a parameter that is not set by the flags, the
// environment or a service.
func (f Flags) config(defaults parameters, notice func(string)) (*pgx.ConnConfig, error) {
	if f.DSN == "" && os.Getenv("PGHOST")+os.Getenv("PGPORT")+os.Getenv("PGSERVICE") == "" {
		f.DSN, defaults["user"] = demoDSN, superuser
	}
	p, secure, err := f.parse()
	if err != nil {
		return nil, err
	}
	maps.Copy(p, secure)
	for keyword, value := range defaults { // set the defaults before pgx looks the password up in ~/.pgpass
		if p.get(keyword)+p.get("service") == "" {
			p[keyword] = value
		}
	}
	cfg, err := p.config()
	if err != nil {
		return nil, fmt.Errorf("--dsn: %w", err)
	}
	setDefaults(cfg)
	if notice != nil {
		cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
			notice(f.noticeText(n))
		}
	}
	return cfg, nil
}

// PostgresConfig returns the configuration of a session in PostgreSQL, without the defaults of a cluster.
func PostgresConfig(dsn string) (*pgx.ConnConfig, error) {
	if !IsURL(dsn) && !keywordForm.MatchString(dsn) {
		return nil, errors.New("expected postgres://user@host:port/database or keyword=value pairs")
	}
	p, err := parseDSN(dsn)
	if err != nil {
		return nil, err
	}
	return p.config()
}

func (p parameters) config() (*pgx.ConnConfig, error) {
	cfg, err := pghost.ParseConfig(p.conninfo())
	if invalid, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		invalid.ConnString = ""
		err = errors.New(strings.TrimPrefix(invalid.Error(), "cannot parse ``: "))
	}
	return cfg, err
}

// noticeText leaves the hint out, unless f.Hints is set.
func (f Flags) noticeText(n *pgconn.Notice) string {
	text := strings.TrimSpace(n.Message + "\n" + n.Detail)
	if f.Hints && n.Hint != "" {
		return text + "\n" + n.Hint
	}
	return text
}

// parse returns the parameters of --dsn, and those that --certs adds to them.
func (f Flags) parse() (given, secure parameters, err error) {
	if given, err = parseDSN(f.DSN); err != nil {
		return nil, nil, fmt.Errorf("--dsn: %w", err)
	}
	if f.Certs == "" {
		return given, parameters{}, nil
	}
	if secure, err = certificates(f.Certs, given); err != nil {
		return nil, nil, fmt.Errorf("--certs: %w", err)
	}
	return given, secure, nil
}

// setDefaults names the database and the role if nothing else has, and limits the time that one host can take.
func setDefaults(cfg *pgx.ConnConfig) {
	if cfg.Database == "" {
		cfg.Database = database
	}
	if cfg.User == "" {
		cfg.User = superuser
	}
	if cfg.ConnectTimeout == 0 {
		cfg.ConnectTimeout = Timeout
	}
	// The role may have another default, but the commands' texts are UTF-8.
	if cfg.RuntimeParams["client_encoding"] == "" {
		cfg.RuntimeParams["client_encoding"] = "UTF8"
	}
	timeout, lookup, dial := cfg.ConnectTimeout, cfg.LookupFunc, cfg.DialFunc
	cfg.LookupFunc = func(ctx context.Context, host string) ([]string, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return lookup(ctx, host)
	}
	cfg.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		return dialWatched(ctx, dial, network, address, timeout)
	}
}
