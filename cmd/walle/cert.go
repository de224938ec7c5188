package main

import (
	"cmp"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/internal/atomicfile"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/server"
)

// certificates are the flags of walle cert.
type certificates struct {
	dir   string
	caKey string // if empty, the key is in dir
	days  int    // if 0, daysCA or daysOther applies
	renew bool
	out   io.Writer
}

const (
	daysCA    = 3650
	daysOther = 730
	daysMost  = 36500
)

func certCommand() *cobra.Command {
	var c certificates
	cmd := &cobra.Command{
		Use:   "cert",
		Short: "Make the certificates of a cluster, its nodes and its clients",
		Long: `Make the certificates for TLS. "walle start --certs" uses them for clients and
between nodes. Each cluster has a CA of its own: whoever has a certificate of
that CA for a node is trusted as a node.

No existing file is replaced without --renew. A renewed file keeps its owner and
group, and running nodes reload it by themselves.`,
		Example: `  walle cert ca
  walle cert node n1 db1.example.org 10.0.0.1
  walle cert user app`,
	}
	f := cmd.PersistentFlags()
	f.StringVar(&c.dir, "dir", "certs", "`directory` of the certificates")
	f.StringVar(&c.caKey, "ca-key", "", "`file` with the key of the CA, which may be kept elsewhere (default: ca.key in --dir)")
	f.IntVar(&c.days, "days", 0, fmt.Sprintf("how many `days` the certificate is valid (default: %d for a CA, otherwise %d)", daysCA, daysOther))
	f.BoolVar(&c.renew, "renew", false, "replace existing files")
	cmd.AddCommand(&cobra.Command{
		Use:   "ca",
		Short: "Make the CA, which signs the other certificates",
		Long: `Make the CA, which signs the other certificates: ca.crt and ca.key. Keep ca.key
secret; no node needs it.

With --renew, ca.crt also has the old CA, and certificates of that one remain
valid. Copy the new ca.crt to all nodes and clients before you use certificates
of the new CA. When all are renewed, "walle cert retire" removes the old CA.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return c.run(cmd, c.makeCA) },
	}, &cobra.Command{
		Use:   "node NAME HOST…",
		Short: "Make the certificate of a node",
		Long: `Make the certificate of a node: node.NAME.crt and node.NAME.key. HOST is a DNS name
or an IP address by which clients reach the node. The names of the own machine
(localhost, 127.0.0.1 and ::1) are added. With --renew the hosts may be left out: they
stay as they are.`,
		Example: `  walle cert node n1 db1.example.org 10.0.0.1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return errors.New("walle cert node needs the name of the node, and the hosts by which clients reach it")
			}
			return c.run(cmd, func(now time.Time) error { return c.makeNode(args[0], args[1:], now) })
		},
	}, &cobra.Command{
		Use:   "user ROLE",
		Short: "Make the certificate of a client",
		Long: `Make the certificate with which clients connect as a role: user.ROLE.crt and
user.ROLE.key, and user.ROLE.pk8, which is the same key for JDBC.`,
		Example: `  walle cert user app`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("walle cert user needs the name of one role")
			}
			return c.run(cmd, func(now time.Time) error { return c.makeUser(args[0], now) })
		},
	}, c.retireCommand())
	return cmd
}

func (c *certificates) run(cmd *cobra.Command, act func(time.Time) error) error {
	if c.days < 0 || c.days > daysMost {
		return fmt.Errorf("--days %d: from 1 to %d", c.days, daysMost)
	}
	c.out = cmd.OutOrStdout()
	return act(time.Now())
}

func (c *certificates) path(name string) string { return filepath.Join(c.dir, name) }

func (c *certificates) caKeyPath() string { return cmp.Or(c.caKey, c.path(certs.CAKeyFile)) }

func (c *certificates) period(now time.Time, days int) certs.Period {
	return certs.PeriodOf(now, time.Duration(cmp.Or(c.days, days))*24*time.Hour)
}

func (c *certificates) makeCA(now time.Time) error {
	old, err := os.ReadFile(c.path(certs.CAFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	ca, pair, err := certs.NewAuthority(c.period(now, daysCA))
	if err != nil {
		return err
	}
	if old != nil && c.renew {
		if pair.Certificate, err = certs.Renewed(pair.Certificate, old, now); err != nil {
			return fmt.Errorf("%s: %w", c.path(certs.CAFile), err)
		}
	}
	if err := c.write(certFile{c.caKeyPath(), pair.Key, secretFile}, certFile{c.path(certs.CAFile), pair.Certificate, publicFile}); err != nil {
		return err
	}
	fmt.Fprintf(c.out, "%s and %s: valid until %s\n", c.path(certs.CAFile), c.caKeyPath(), ca.Certificate.NotAfter.Format(time.DateOnly))
	if old != nil {
		fmt.Fprintf(c.out, "Copy %s to all nodes and clients before you make certificates with the new CA.\n", c.path(certs.CAFile))
		fmt.Fprintln(c.out, "The old CA is trusted until you run: walle cert retire")
	}
	return nil
}

// localHosts are in every certificate of a node: health checks and administrators connect from its own machine.
var localHosts = []string{"localhost", "127.0.0.1", "::1"}

func (c *certificates) makeNode(name string, hosts []string, now time.Time) error {
	if name == "" || !server.Nameable(name) || strings.Contains(name, "/") {
		return fmt.Errorf("%q cannot be the name of a node", name)
	}
	for _, h := range hosts {
		if !isHost(h) {
			return fmt.Errorf("%q is neither a DNS name nor an IP address", h)
		}
	}
	file := c.path(certs.File(certs.Node, name, "crt"))
	if old, err := os.ReadFile(file); err == nil && c.renew && len(hosts) == 0 {
		if hosts, err = certs.HostsOf(old); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
	}
	if len(hosts) == 0 {
		return fmt.Errorf("name the hosts by which clients reach the node, such as: walle cert node %s db1.example.org 10.0.0.1",
			quote.Word(name))
	}
	for _, h := range localHosts {
		if !slices.Contains(hosts, h) {
			hosts = append(hosts, h)
		}
	}
	if _, err := c.issue(certs.Subject{Kind: certs.Node, Name: name, Hosts: hosts}, now); err != nil {
		return err
	}
	fmt.Fprintf(c.out, "Node %s needs these two files and %s: walle start --node %s --certs DIRECTORY\n",
		quote.Line(name), c.path(certs.CAFile), quote.Word(name))
	return nil
}

// dnsName is a name that clients compare with the host that they connect to.
var dnsName = regexp.MustCompile(`^(\*\.)?[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9])?(\.[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9])?)*$`)

func isHost(text string) bool { return net.ParseIP(text) != nil || dnsName.MatchString(text) }

// roleMax is the longest name that PostgreSQL allows, in bytes.
const roleMax = 63

func (c *certificates) makeUser(role string, now time.Time) error {
	if role == "" || len(role) > roleMax || strings.ContainsAny(role, `/\`) || strings.ContainsFunc(role, unicode.IsControl) {
		return fmt.Errorf("%q cannot be the name of a role in a certificate: it has 1 to %d bytes, and no slashes", role, roleMax)
	}
	pair, err := c.issue(certs.Subject{Kind: certs.User, Name: role}, now)
	if err != nil {
		return err
	}
	file := func(ending string) string { return c.path(certs.File(certs.User, role, ending)) }
	key, _ := pem.Decode(pair.Key)
	if err := replace(certFile{file("pk8"), key.Bytes, secretFile}); err != nil {
		return err
	}
	fmt.Fprintf(c.out, "Connect with: psql \"host=HOST port=7432 dbname=walle user=%s sslmode=verify-full sslrootcert=%s sslcert=%s sslkey=%s\"\n",
		quoteParameter(role), quoteParameter(c.path(certs.CAFile)), quoteParameter(file("crt")), quoteParameter(file("key")))
	return nil
}

// quoteParameter quotes a value for a connection string that is itself inside a shell's double quotes.
func quoteParameter(value string) string {
	if !strings.ContainsAny(value, " '\"\\$`") {
		return value
	}
	value = strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(value)
	return "'" + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`").Replace(value) + "'"
}

// issue makes the certificate and the key of a node or user.
func (c *certificates) issue(s certs.Subject, now time.Time) (certs.Pair, error) {
	ca, err := c.readCA()
	if err != nil {
		return certs.Pair{}, err
	}
	period := c.period(now, daysOther)
	pair, err := ca.Issue(s, period)
	if err != nil {
		return certs.Pair{}, err
	}
	crt, key := c.path(certs.File(s.Kind, s.Name, "crt")), c.path(certs.File(s.Kind, s.Name, "key"))
	if err := c.write(certFile{key, pair.Key, secretFile}, certFile{crt, pair.Certificate, publicFile}); err != nil {
		return certs.Pair{}, err
	}
	fmt.Fprintf(c.out, "%s and %s: valid until %s\n", crt, key, pair.Expires.Format(time.DateOnly))
	return pair, nil
}

func (c *certificates) readCA() (*certs.Authority, error) {
	certificate, err := os.ReadFile(c.path(certs.CAFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("there is no CA in %s: make one with walle cert ca --dir %[1]s", c.dir)
	}
	if err != nil {
		return nil, err
	}
	key, err := os.ReadFile(c.caKeyPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w; --ca-key says where the key of the CA is", err)
	}
	if err != nil {
		return nil, err
	}
	return certs.ReadAuthority(certificate, key)
}

// certFile is a file to write.
type certFile struct {
	path string
	text []byte
	mode fs.FileMode
}

const (
	publicFile fs.FileMode = 0o644
	secretFile fs.FileMode = 0o600
)

// write writes the given files. Without --renew, it fails if any of them already exists.
func (c *certificates) write(files ...certFile) error {
	for _, f := range files {
		if _, err := os.Lstat(f.path); !errors.Is(err, fs.ErrNotExist) && !c.renew {
			return cmp.Or(err, fmt.Errorf("%s exists, and nothing was changed: --renew replaces it", f.path))
		}
	}
	for _, f := range files {
		if err := replace(f); err != nil {
			return err
		}
	}
	return nil
}

// replace writes a file atomically, because a node may read it at any time.
func replace(f certFile) error {
	if err := os.MkdirAll(filepath.Dir(f.path), 0o755); err != nil {
		return err
	}
	return atomicfile.WriteFunc(f.path, func(temp *os.File) error {
		_, err := temp.Write(f.text)
		return errors.Join(err, keepAccess(temp, f.path, f.mode))
	})
}
