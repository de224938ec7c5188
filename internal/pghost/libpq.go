package pghost

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// ParseConfig is like pgx.ParseConfig, but also understands the rest of libpq's keywords. pgx would send those
// keywords to the server as settings, and the server would refuse them. The errors that ParseConfig adds quote no
// value, because a value may be part of a badly quoted password.
func ParseConfig(connString string) (*pgx.ConnConfig, error) {
	cfg, err := pgx.ParseConfig(connString)
	if err == nil && cfg.RuntimeParams["hostaddr"] != "" && strings.HasPrefix(cfg.Host, "/") {
		cfg, err = pgx.ParseConfig(with(connString, "host", cfg.RuntimeParams["hostaddr"])) // a socket has no TLS settings
	}
	if err == nil && needsRequireSSL(&cfg.Config) {
		cfg, err = pgx.ParseConfig(with(cfg.ConnString(), "sslmode", "require"))
	}
	if err != nil {
		return nil, err
	}
	k := keywords{Config: &cfg.Config}
	k.addresses()
	k.balance()
	k.keepalives()
	k.encryption()
	if name := k.take("fallback_application_name"); name != "" && cfg.RuntimeParams["application_name"] == "" {
		cfg.RuntimeParams["application_name"] = name
	}
	return cfg, k.err
}

// needsRequireSSL reports whether PGREQUIRESSL, libpq's older form of PGSSLMODE=require, applies to a configuration that
// may fall back on clear text.
func needsRequireSSL(cfg *pgconn.Config) bool {
	demanded := strings.HasPrefix(os.Getenv("PGREQUIRESSL"), "1") && os.Getenv("PGSSLMODE") == ""
	encrypted := len(tlsOf(cfg))
	return demanded && encrypted > 0 && encrypted < len(attemptsOf(cfg))
}

// The function with overrides a keyword of a connection string. The value must not contain a quote or a backslash.
func with(connString, keyword, value string) string {
	switch {
	case !strings.HasPrefix(connString, "postgres://") && !strings.HasPrefix(connString, "postgresql://"):
		return connString + " " + keyword + "='" + value + "'"
	case strings.HasSuffix(connString, "?"), strings.HasSuffix(connString, "&"):
		return connString + keyword + "=" + url.QueryEscape(value)
	case strings.Contains(connString, "?"):
		return connString + "&" + keyword + "=" + url.QueryEscape(value)
	}
	return connString + "?" + keyword + "=" + url.QueryEscape(value)
}

// keywords takes libpq's keywords out of the settings of a configuration, and applies them.
type keywords struct {
	*pgconn.Config
	err error
}

func (k *keywords) fail(format string, args ...any) {
	k.err = cmp.Or(k.err, fmt.Errorf(format, args...))
}

// variables maps keywords to the libpq environment variables that protect a connection, and that pgx does not
// read.
var variables = map[string]string{
	"gssencmode": "PGGSSENCMODE", "requirepeer": "PGREQUIREPEER", "sslcrl": "PGSSLCRL", "sslcrldir": "PGSSLCRLDIR",
	"ssl_min_protocol_version": "PGSSLMINPROTOCOLVERSION", "ssl_max_protocol_version": "PGSSLMAXPROTOCOLVERSION",
}

// lookUp returns the value of a keyword, or else the value of the keyword's environment variable. It also returns the
// name under which it has found the value.
func (k *keywords) lookUp(keyword string) (name, value string) {
	value, given := k.RuntimeParams[keyword]
	delete(k.RuntimeParams, keyword)
	if variable := variables[keyword]; !given && variable != "" {
		return variable, os.Getenv(variable)
	}
	return keyword, value
}

func (k *keywords) take(keyword string) string {
	_, value := k.lookUp(keyword)
	return value
}

// oneOf returns the value of a keyword, or "" if it is not given.
func (k *keywords) oneOf(keyword string, supported ...string) string {
	name, value := k.lookUp(keyword)
	if value != "" && !slices.Contains(supported, value) {
		k.fail("%s must be %s", name, strings.Join(supported, " or "))
	}
	return value
}

func (k *keywords) number(keyword string, standard int) int {
	n, err := strconv.ParseInt(cmp.Or(k.take(keyword), strconv.Itoa(standard)), 10, 32)
	if err != nil {
		k.fail("%s must be an integer", keyword)
	}
	return max(int(n), 0)
}

// addresses applies hostaddr. The names of the hosts stay in their TLS settings.
func (k *keywords) addresses() {
	list := k.take("hostaddr")
	if list == "" {
		return
	}
	hosts, addresses := listed(k.Config), strings.Split(list, ",")
	if len(hosts) != len(addresses) {
		k.fail("could not match %d host names to %d hostaddr values", len(hosts), len(addresses))
		return
	}
	for i, address := range addresses {
		if _, err := netip.ParseAddr(address); err != nil && address != "" {
			k.fail("hostaddr must list numeric addresses")
		}
		for _, attempt := range hosts[i] {
			attempt.Host = cmp.Or(address, attempt.Host)
		}
	}
	set(k.Config, hosts...)
}

// listed is like List, but keeps a host that the connection string repeats, so that hostaddr matches by position.
func listed(cfg *pgconn.Config) (hosts []Host) {
	for _, attempt := range attemptsOf(cfg) {
		n := len(hosts)
		if n > 0 && hosts[n-1].Addr() == addr(attempt) && (hosts[n-1][0].TLSConfig == nil) != (attempt.TLSConfig == nil) {
			hosts[n-1] = append(hosts[n-1], attempt)
		} else {
			hosts = append(hosts, Host{attempt})
		}
	}
	return hosts
}

// balance applies load_balance_hosts. The hosts are shuffled once, since a client keeps to the node that works.
func (k *keywords) balance() {
	if k.oneOf("load_balance_hosts", "disable", "random") != "random" {
		return
	}
	set(k.Config, shuffled(List(k.Config))...)
	lookup := k.LookupFunc
	k.LookupFunc = func(ctx context.Context, host string) ([]string, error) {
		addresses, err := lookup(ctx, host)
		return shuffled(addresses), err
	}
}

func shuffled[T any](list []T) []T {
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

func (k *keywords) keepalives() {
	probes := net.KeepAliveConfig{Enable: k.number("keepalives", 1) != 0, Count: k.number("keepalives_count", 0),
		Idle:     time.Duration(k.number("keepalives_idle", 0)) * time.Second,
		Interval: time.Duration(k.number("keepalives_interval", 0)) * time.Second}
	timeoutMS, dial := k.number("tcp_user_timeout", 0), k.DialFunc
	if probes == (net.KeepAliveConfig{Enable: true}) && timeoutMS == 0 {
		return
	}
	k.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if tcp, ok := conn.(*net.TCPConn); ok && err == nil {
			if err := errors.Join(tcp.SetKeepAliveConfig(probes), setUserTimeout(tcp, timeoutMS)); err != nil {
				return nil, errors.Join(err, conn.Close())
			}
		}
		return conn, err
	}
}

// encryption applies the versions of TLS, and refuses the demands that pgx cannot meet.
func (k *keywords) encryption() {
	k.oneOf("gssencmode", "disable", "prefer")
	for _, withoutEffect := range []string{"gsslib", "gssdelegation", "sslcompression"} {
		k.take(withoutEffect)
	}
	for _, keyword := range []string{"sslcrl", "sslcrldir", "requirepeer"} {
		if name, value := k.lookUp(keyword); value != "" {
			k.fail("%s is not supported: remove it", name)
		}
	}
	versions := map[string]uint16{"TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13} // Go offers no older one
	least := versions[k.oneOf("ssl_min_protocol_version", "TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3")]
	most := versions[k.oneOf("ssl_max_protocol_version", "TLSv1.2", "TLSv1.3")]
	for _, c := range tlsOf(k.Config) {
		c.MinVersion, c.MaxVersion = max(c.MinVersion, least), most
	}
}
