package pghost

import (
	"crypto/tls"
	"fmt"
	"strings"
	"testing"
)

// One of libpq's keywords must take effect or be refused, and never reach the server as a setting.
func TestParseConfig(t *testing.T) {
	for text, want := range map[string]string{
		"host=a port=1 keepalives=1 keepalives_idle=5 gssencmode=disable": "a:1 as a",
		"host=a,a port=1 hostaddr=127.0.0.1,::1":                          "127.0.0.1:1 as a, [::1]:1 as a",
		"postgres://a:1,b:2/?hostaddr=,127.0.0.2&sslmode=require":         "a:1 as a, 127.0.0.2:2 as b",
		"host=/run hostaddr=127.0.0.1 port=1 sslmode=verify-full":         "127.0.0.1:1 as 127.0.0.1",
		"host=a hostaddr=127.0.0.1,::1":                                   "could not match 1 host names to 2 hostaddr values",
		"host=a hostaddr=b":                                               "hostaddr must list numeric addresses",
		"host=a gssencmode=require":                                       "gssencmode must be disable or prefer",
		"host=a keepalives=yes":                                           "keepalives must be an integer",
		"host=a sslcrl=revoked":                                           "sslcrl is not supported: remove it",
	} {
		cfg, err := ParseConfig(text)
		got := []string{fmt.Sprint(err)}
		if err == nil {
			got = nil
			for _, h := range List(&cfg.Config) {
				got = append(got, h.Addr()+" as "+h[0].TLSConfig.ServerName)
			}
			for name := range cfg.RuntimeParams {
				if strings.Contains(text, name) {
					got = append(got, name)
				}
			}
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, want %s", text, got, want)
		}
	}
}

// A variable that protects a connection must take effect or be refused, unless the connection string overrides it.
func TestVariables(t *testing.T) {
	for _, c := range []struct{ variable, text, want string }{
		{"PGGSSENCMODE=require", "host=a", "PGGSSENCMODE must be disable or prefer"},
		{"PGGSSENCMODE=require", "host=a gssencmode=disable", "TLS, clear"},
		{"PGSSLCRL=revoked", "host=a", "PGSSLCRL is not supported: remove it"},
		{"PGSSLCRL=revoked", "postgres://a?sslcrl=", "TLS, clear"},
		{"PGSSLCRLDIR=revoked", "host=a", "PGSSLCRLDIR is not supported: remove it"},
		{"PGREQUIREPEER=postgres", "host=/run", "PGREQUIREPEER is not supported: remove it"},
		{"PGREQUIRESSL=1", "host=a,b", "TLS, TLS"},
		{"PGREQUIRESSL=1", "postgres://a?", "TLS"},
		{"PGREQUIRESSL=1", "host=a sslmode=disable", "clear"},
		{"PGREQUIRESSL=0", "host=a", "TLS, clear"},
		{"PGSSLMINPROTOCOLVERSION=TLSv1.3", "host=a sslmode=require", "TLS 1.3"},
	} {
		t.Run(c.variable, func(t *testing.T) {
			name, value, _ := strings.Cut(c.variable, "=")
			t.Setenv(name, value)
			cfg, err := ParseConfig(c.text)
			got := []string{fmt.Sprint(err)}
			if err == nil {
				got = nil
				for _, attempt := range attemptsOf(&cfg.Config) {
					got = append(got, encryptionOf(attempt.TLSConfig))
				}
			}
			if strings.Join(got, ", ") != c.want {
				t.Errorf("%s: got %q, want %s", c.text, got, c.want)
			}
		})
	}
}

func encryptionOf(c *tls.Config) string {
	switch {
	case c == nil:
		return "clear"
	case c.MinVersion == 0:
		return "TLS"
	}
	return tls.VersionName(c.MinVersion)
}

func TestLoadBalanceHosts(t *testing.T) {
	first := make(map[string]bool)
	for range 100 {
		cfg, err := ParseConfig("host=a,b,c sslmode=disable load_balance_hosts=random")
		if err != nil || len(List(&cfg.Config)) != 3 {
			t.Fatal(cfg, err)
		}
		first[cfg.Host] = true
	}
	if len(first) != 3 {
		t.Errorf("only %v come first", first)
	}
}
