package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/cmd/walle/lead"
	"github.com/walle-log/walle/tools/longtest"
)

// commandUse is one run of a command with TLS, by a new role with just the privileges that the manual names.
//
// In all texts, @r is that role, @s a shared stream with three rows, @c its consumer for workers, @d a directory that
// lasts as long as the cluster, and @v the last value of setup.
type commandUse struct {
	line  string   // without the flags that say how to connect
	setup []string // what the superuser runs first
	says  string   // a part of the output
	// run takes the place of says, for a command that needs other programs or does not end by itself.
	run func(*trial, []string)
}

const (
	mayRead      = "GRANT SELECT ON @s TO @r"
	mayAppend    = "GRANT INSERT, SELECT ON @s TO @r"
	mayTrim      = "GRANT TRUNCATE ON @s TO @r"
	mayCreate    = "GRANT CREATE ON SCHEMA public TO @r"
	mayWork      = "GRANT USAGE ON CONSUMER @c TO @r"
	mayReadAll   = "GRANT pg_read_all_data TO @r"
	mayMonitor   = "GRANT pg_monitor TO @r"
	mayAll       = "ALTER ROLE @r SUPERUSER"
	ownsStream   = "ALTER STREAM @s OWNER TO @r"
	ownsConsumer = "ALTER CONSUMER @c OWNER TO @r"
	receives     = "RECEIVE delivery.receipt FROM @c LIMIT 1 WAIT '1min'"
	parks        = "PARK CONSUMER @c RECEIPTS ARRAY['@v']"
)

func after(statements ...string) []string { return statements }

// commandUses run in this order.
var commandUses = append([]commandUse{
	{line: "node list", says: "n4"},
	{line: "node drain n4", setup: after(mayAll), says: "n4"},
	{line: "node cancel n4", setup: after(mayAll), says: "n4"},
	{line: "node drain n4", setup: after(mayAll), says: "n4"},
	{line: "node drop n4", setup: after(mayAll), says: "n4"},

	{line: "status --wait", says: "WELL"},
	{line: "status --wait", setup: after(mayMonitor), says: "What the cluster survives"},
	{line: "console --listen 127.0.0.1:0", setup: after(mayRead, mayMonitor), run: runConsole},
	{line: "sql -c SELECT(n)FROM\"@s\"", setup: after(mayRead), says: "73"},
	{line: "schema @s", setup: after(mayRead), says: "CREATE OR ALTER STREAM @s"},
	{line: "schema", setup: after(mayMonitor), says: "CREATE OR ALTER STREAM @s"},
	{line: "tail @s", setup: after(mayRead), says: "71\n72\n73\n"},
	{line: "tail --follow @s", setup: after(mayRead), run: runUntil("71\n72\n73\n")},
	{line: "append --json @s 74", setup: after(mayAppend), says: "4"},
	{line: "load @s @d/rows.csv", setup: after(mayAppend), says: "2 rows"},
	{line: "load --create @s_new @d/rows.csv", setup: after(mayCreate), says: "2 rows"},
	{line: "test @d/claim.slt", setup: after(mayCreate), says: "1 passed"},
	{line: "bench --count 5 one tail", setup: after(mayCreate), says: "tail"},

	{line: "stream list", setup: after(mayRead), says: "@s"},
	{line: "stream show @s", setup: after(mayRead), says: "@c"},
	{line: "stream create @s_new", setup: after(mayCreate), says: "created stream @s_new"},
	{line: "stream alter @s --retention 7d --yes", setup: after(ownsStream), says: "@s"},
	{line: "stream trim @s --keep 1 --yes", setup: after("DROP CONSUMER @c", mayTrim), says: "2 entries"},
	{line: "stream drop @s --cascade --yes", setup: after(ownsStream), says: "dropped stream @s"},

	{line: "lead --create @s_log -- echo leads", says: "leads",
		setup: after("CREATE STREAM @s_log", "GRANT INSERT, SELECT ON @s_log TO @r")},
	{line: "leader @s_log", says: "anna", setup: claimedByAnna},
	{line: "leader --watch @s_log", run: runUntil("anna"), setup: claimedByAnna},

	{line: "work @c -- cat", setup: after(mayRead, mayWork), run: runUntil("73")},
	{line: "consumer list", setup: after(mayRead), says: "@c"},
	{line: "consumer show @c", setup: after(mayRead), says: "@s"},
	{line: "consumer create @c_new @s", setup: after(mayRead), says: "@c_new"},
	{line: "consumer alter @c --max-attempts 2", setup: after(ownsConsumer), says: "@c"},
	{line: "consumer pause @c", setup: after(ownsConsumer), says: "paused"},
	{line: "consumer resume @c", setup: after(ownsConsumer), says: "resumed"},
	{line: "consumer restart @c --from 2 --yes", setup: after(ownsConsumer, mayRead), says: "@c"},
	{line: "consumer park @c @v", setup: after(mayRead, mayWork, receives), says: "parked 1"},
	{line: "consumer postpone @c @v --for 1h", setup: after(mayRead, mayWork, receives), says: "postponed 1"},
	{line: "consumer retry @c --all", setup: after(mayRead, ownsConsumer, receives, parks), says: "retried 1"},
	{line: "consumer skip @c --all --yes", setup: after(mayRead, ownsConsumer, receives, parks), says: "skipped 1"},
	{line: "consumer cancel @c 2 --yes", setup: after(mayRead, ownsConsumer), says: "cancelled 1"},
	{line: "consumer run-now @c --all", says: "woke 1",
		setup: after(mayRead, ownsConsumer, receives, "POSTPONE CONSUMER @c RECEIPTS ARRAY['@v'] AFTER '1h'")},
	{line: "consumer drop @c --yes", setup: after(ownsConsumer), says: "dropped consumer @c"},

	{line: "verify", setup: after(mayReadAll), says: "verified"},
	{line: "backup @d/backup", says: "streams are in", setup: after(mayReadAll, "CREATE TABLE kept (n int)")},
	{line: "restore @d/backup --stream kept --as @s_new --no-roles", setup: after(mayCreate), says: "@s_new"},
}, postgresUses...)

var claimedByAnna = after("CREATE STREAM @s_log", "GRANT SELECT ON @s_log TO @r",
	"CLAIM STREAM @s_log WITH (writer = 'anna', lease = '1h')")

// sessionless are the commands that open no session on a cluster. Those that reach nodes do so with a node's
// certificate: see TestSecureCluster_Slow.
var sessionless = []string{"start", "recover", "demo", "bench list", "version", "man",
	lead.GuardName, "postgres internal-guard",
	"cert", "cert ca", "cert node", "cert user", "cert retire", "stream", "consumer", "node"}

// TestCommandsAreListed fails if a command is never run as in production.
func TestCommandsAreListed(t *testing.T) {
	root := rootCommand()
	used := make(map[*cobra.Command]bool)
	for _, use := range slices.Concat(commandUses, postgresSteps) {
		cmd, _, err := root.Find(strings.Fields(use.line))
		if err != nil {
			t.Fatal(err)
		}
		used[cmd] = true
	}
	for queue := slices.Clone(root.Commands()); len(queue) > 0; queue = append(queue[1:], queue[0].Commands()...) {
		cmd := queue[0]
		name := strings.TrimPrefix(cmd.CommandPath(), "walle ")
		connects := cmd.Flag("dsn") != nil && cmd.PersistentFlags().Lookup("dsn") == nil
		if !used[cmd] && (connects || !slices.Contains(sessionless, name)) {
			t.Errorf("add walle %s to commandUses, or to sessionless if it has no --dsn", name)
		}
	}
}

// TestCommandsWithTLS_Slow fails if a command cannot log in with a certificate alone or with a password alone, or needs
// a privilege that the manual does not name.
func TestCommandsWithTLS_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	for _, proof := range []string{"certificate", "password"} {
		t.Run(proof, func(t *testing.T) {
			t.Parallel()
			site := newSecureSite(t, proof)
			for i, use := range commandUses {
				t.Run(strings.Split(use.line, " @")[0], func(t *testing.T) { site.try(t, i, use) })
			}
		})
	}
}

// secureSite is four nodes with certificates.
type secureSite struct {
	proof string // with which the roles log in
	ca    *certstest.CA
	hosts string
	admin *pgx.Conn
	dir   string
}

func newSecureSite(t *testing.T, proof string) *secureSite {
	s, list := &secureSite{proof: proof, ca: certstest.New(t), dir: t.TempDir()}, nodes(t, 4)
	s.ca.Add(certs.User, "walle")
	var running []*process
	var hosts []string
	for _, n := range list {
		s.ca.Add(certs.Node, n.name)
		running = append(running, n.launch(t, "--cluster", clusterFlag(list), "--certs", s.ca.Dir))
		hosts = append(hosts, n.sql)
	}
	for i, n := range list {
		n.wantReady(running[i])
	}
	s.hosts = strings.Join(hosts[:3], ",") // the fourth is there to be dropped
	var err error
	if s.admin, err = pgx.Connect(t.Context(), list[0].secureDSN(s.ca.Dir, "walle")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.admin.Close(t.Context()) })
	running[0].until("had the newest version", func() bool {
		var all bool
		const query = "SELECT bool_and(cluster_version = $1) FROM walle.nodes"
		return s.admin.QueryRow(t.Context(), query, int(state.VersionNewest)).Scan(&all) == nil && all
	})
	if err := os.WriteFile(filepath.Join(s.dir, "rows.csv"), []byte("n\n74\n75\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	saveScript(t, s.dir, "claim.slt", "stream tested\n\nstatement count 1\nINSERT INTO tested (data) VALUES ('x')\n")
	return s
}

// trial is one commandUse on a site.
type trial struct {
	*testing.T
	site  *secureSite
	role  string
	value string // @v
}

func (s *secureSite) try(t *testing.T, number int, use commandUse) {
	tr := &trial{T: t, site: s, role: fmt.Sprint("role", number)}
	tr.sql("CREATE USER @r", "CREATE STREAM @s (n int) WITH (writers = 'any')", "INSERT INTO @s VALUES (71), (72), (73)",
		"CREATE CONSUMER @c ON @s WITH (readers = 'any', timeout = '1h')")
	if s.proof == "password" {
		tr.sql("ALTER ROLE @r PASSWORD 'secret'")
	}
	tr.sql(use.setup...)
	args := strings.Fields(tr.expand(use.line))
	if use.run != nil {
		use.run(tr, args)
	} else {
		tr.launch(args).wantExit(exitOK, tr.expand(use.says))
	}
	tr.sql("DROP STREAM IF EXISTS @s CASCADE") // later commands would move, verify and copy it
}

func (t *trial) expand(text string) string {
	return strings.NewReplacer("@r", t.role, "@s", t.role+"_stream", "@c", t.role+"_jobs",
		"@d", t.site.dir, "@v", t.value).Replace(text)
}

// sql runs statements as the superuser.
func (t *trial) sql(statements ...string) {
	t.Helper()
	for _, text := range statements {
		result := t.site.admin.PgConn().ExecParams(t.Context(), t.expand(text), nil, nil, nil, nil).Read()
		if result.Err != nil {
			t.Fatalf("%s: %v", text, result.Err)
		}
		for _, row := range result.Rows {
			t.value = string(row[len(row)-1])
		}
	}
}

// login fills dir with the files that the role's machine gets, and returns the flags that use them.
func (t *trial) login(dir string, write func(path string, data []byte) error) []string {
	user, files := t.role+":secret", []string{filepath.Join(t.site.ca.Dir, certs.CAFile)}
	if t.site.proof == "certificate" {
		crt, key := t.site.ca.Add(certs.User, t.role)
		user, files = t.role, append(files, crt, key)
	}
	for _, file := range files {
		data, err := os.ReadFile(file)
		t.must(err)
		t.must(write(filepath.Join(dir, filepath.Base(file)), data))
	}
	return []string{"--dsn", "postgres://" + user + "@" + t.site.hosts + "/walle", "--certs", dir}
}

func (t *trial) must(err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// launch starts a command as the role.
func (t *trial) launch(args []string) *process {
	login := t.login(t.TempDir(), func(path string, data []byte) error { return os.WriteFile(path, data, 0o600) })
	end := slices.Index(append(slices.Clone(args), "--"), "--")
	return launch(t.T, slices.Concat(args[:end], login, args[end:])...)
}

// runUntil stops a command once it has printed a text.
func runUntil(text string) func(*trial, []string) {
	return func(t *trial, args []string) {
		p := t.launch(args)
		p.until("printed "+text, func() bool { return strings.Contains(p.out.String(), text) })
		p.terminate()
	}
}

func runConsole(t *trial, args []string) {
	v := visit(t.launch(args))
	v.want("73", "GET /panel/entries", "stream", t.expand("@s"))
	v.want(t.expand("@c"), "GET /panel/consumers", "stream", t.expand("@s"))
	v.terminate()
}
