package backup

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/replication"
)

// Applications must find their roles, passwords and rights after a restore, and a second one must change nothing.
func TestRoles(t *testing.T) {
	source, target, dir := startNode(t), startNode(t), t.TempDir()
	source.exec(
		"CREATE ROLE team NOINHERIT", `CREATE ROLE "it's ""odd"""`, "ALTER ROLE walle PASSWORD 'first'",
		"CREATE USER app PASSWORD 'secret' CONNECTION LIMIT 5 VALID UNTIL '2999-01-01'",
		"CREATE USER saver IN ROLE pg_read_all_data", "GRANT team TO app WITH ADMIN OPTION",
		"ALTER ROLE app SET work_mem = '8MB'", "GRANT CREATE ON SCHEMA public TO team",
		"REVOKE TEMPORARY ON DATABASE walle FROM PUBLIC",
		"ALTER ROLE team SET max_streams = 0", "ALTER ROLE app SET query_memory = '64MB'", "ALTER ROLE team SET max_stored_bytes = 0",
		"CREATE STREAM capped WITH (lease = '8s')", "ALTER STREAM capped SET (max_lease = '2s', metrics, independent)",
		"CREATE STREAM relayed (k int) WITH (writers = 'any', key = 'k', retries = 'row')",
		"CREATE STREAM plain", "CREATE STREAM closed", "REVOKE ALL ON closed FROM walle",
		"CREATE STREAM orders", "ALTER STREAM orders OWNER TO team",
		"GRANT SELECT, INSERT ON orders TO app WITH GRANT OPTION",
		"REVOKE team FROM app", "SET ROLE app", `GRANT SELECT ON orders TO "it's ""odd""", PUBLIC`, "RESET ROLE",
		"GRANT team TO app WITH ADMIN OPTION", "ALTER DEFAULT PRIVILEGES GRANT SELECT ON STREAMS TO app",
		"ALTER DEFAULT PRIVILEGES FOR ROLE team IN SCHEMA public GRANT INSERT ON STREAMS TO app")
	source.backup(dir)
	wantSays(t, target.restore(dir), `role "app" is restored`, `role "walle" is restored`)
	if out := target.restore(dir); strings.Contains(out, "role") {
		t.Errorf("the second restore says: %s", out)
	}
	for _, q := range []string{
		`SELECT rolname, rolsuper, rolinherit, rolcanlogin, rolconnlimit, rolpassword, rolvaliduntil
			FROM pg_authid ORDER BY 1`,
		"SELECT rolname, rolconfig FROM pg_roles ORDER BY 1",
		`SELECT pg_get_userbyid(roleid), pg_get_userbyid(member), pg_get_userbyid(grantor), admin_option
			FROM pg_auth_members ORDER BY 1, 2`,
		"SELECT relname, pg_get_userbyid(relowner), relacl FROM pg_class WHERE relnamespace = 2200 ORDER BY 1",
		"SELECT nspacl FROM pg_namespace WHERE nspname = 'public'",
		"SELECT datacl FROM pg_database",
		"SELECT name, streams, max_streams, query_memory_bytes, max_stored_bytes FROM walle.roles ORDER BY 1",
		"SELECT name, lease_ms, max_lease_ms, metrics, retries, independent FROM walle.streams ORDER BY 1",
		"SELECT pg_get_userbyid(defaclrole), defaclnamespace, defaclacl FROM pg_default_acl ORDER BY 1",
	} {
		target.want(q, source.query(q))
	}

	// What was set up in a cluster stays, and --stream creates no role.
	other := startNode(t)
	other.exec("CREATE USER app PASSWORD 'other'")
	const verifier = "SELECT rolpassword FROM pg_authid WHERE rolname = 'app'"
	const access = "SELECT pg_get_userbyid(relowner), relacl FROM pg_class WHERE relname = 'orders'"
	own := other.query(verifier)
	wantSays(t, other.fails(RestoreCommand(), dir, "--stream", "orders"), `role "team" has rights on it`, "--no-roles")
	other.restore(dir, "--no-roles")
	other.want(access, "walle ")
	other.want("SELECT count(*) FROM pg_roles WHERE rolname = 'team'", "0")
	wantSays(t, other.restore(dir), `role "team" is left out`)
	other.restore(dir, "--roles")
	other.want("SELECT count(*) FROM pg_roles WHERE rolname = 'team'", "1")
	other.want(verifier, own)
}

// A restore into the cluster that was backed up must not bring back a dropped role, a revoked right or a removed password.
func TestRevokedStaysRevoked(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	n.exec("CREATE USER kept", "CREATE USER dropped", "GRANT CREATE ON SCHEMA public TO kept, dropped",
		"ALTER DEFAULT PRIVILEGES GRANT SELECT ON STREAMS TO PUBLIC", "ALTER ROLE kept PASSWORD 'first'",
		"ALTER ROLE walle CONNECTION LIMIT 9", "ALTER DEFAULT PRIVILEGES FOR ROLE dropped GRANT SELECT ON STREAMS TO kept")
	n.backup(dir)
	n.exec("DROP OWNED BY dropped", "DROP ROLE dropped", "REVOKE CREATE ON SCHEMA public FROM kept",
		"ALTER DEFAULT PRIVILEGES REVOKE SELECT ON STREAMS FROM PUBLIC", "ALTER ROLE kept PASSWORD NULL",
		"ALTER ROLE walle CONNECTION LIMIT -1")
	wantSays(t, n.restore(dir), `role "dropped" is left out`)
	n.want("SELECT count(*) FROM pg_roles WHERE rolname = 'dropped'", "0")
	n.restore(dir, "--roles")
	n.want(`SELECT has_schema_privilege('kept', 'public', 'CREATE'),
		has_schema_privilege('dropped', 'public', 'CREATE')`, "f t")
	n.want("SELECT pg_get_userbyid(defaclrole) FROM pg_default_acl", "dropped")
	n.want("SELECT count(rolpassword) FROM pg_authid", "0")
	n.want("SELECT rolconnlimit FROM pg_roles WHERE rolname = 'walle'", "-1")
}

// The clients that a cluster refuses must not get in after its restore.
func TestRemovedPasswordsStayRemoved(t *testing.T) {
	for user, statement := range map[string]string{"dropped": "DROP ROLE dropped", "kept": "ALTER ROLE kept PASSWORD NULL"} {
		source, target, dir := startNode(t), startNode(t), t.TempDir()
		source.exec("CREATE USER "+user+" PASSWORD 'first'", statement)
		source.backup(dir)
		target.restore(dir)
		_, err := pgx.Connect(t.Context(), target.dsn+"?user="+user)
		if !hasCode(err, "28000") {
			t.Errorf("after %s and a restore: %v", statement, err)
		}
	}
}

// An owner must get its grants back. Any other role must not become the owner unasked.
func TestOwnerRestoresGrants(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	n.exec("CREATE USER deployer", "CREATE USER api", "GRANT CREATE ON SCHEMA public TO deployer, api", "SET ROLE deployer",
		"CREATE TABLE payments (id int)", "GRANT SELECT ON payments TO api", "CREATE CONSUMER mailer ON payments",
		"GRANT USAGE ON CONSUMER mailer TO api, PUBLIC")
	const access = "SELECT pg_get_userbyid(relowner), relacl, grantees FROM pg_class, walle.consumers WHERE relname = 'payments'"
	before := n.query(access)
	n.backup(dir)
	n.exec("DROP TABLE payments CASCADE", "RESET ROLE")
	wantSays(t, n.fails(RestoreCommand(), dir, "--dsn", n.dsn+"?role=api"), `role "deployer" owns it`, "--no-roles")
	n.restore(dir, "--dsn", n.dsn+"?role=deployer")
	n.want(access, before)

	// A client that names no existing role acts as walle.
	n.fill("plain", 1)
	n.backup(dir)
	n.restore(dir, "--stream", "plain", "--as", "again", "--dsn", strings.Replace(n.dsn, "walle:first@", "anybody@", 1))
}

// A new cluster must go on purging, and must miss its backups. One that is in use must keep its own options.
func TestClusterOptions(t *testing.T) {
	const options = "SELECT interval_ms, max_age_ms FROM walle.purges, walle.last_backup"
	source, dir := startNode(t), t.TempDir()
	source.exec("ALTER CLUSTER SET (purge_interval = '2h')")
	for _, age := range []string{"'3h'", "-1"} {
		source.exec("ALTER CLUSTER SET (max_backup_age = " + age + ")")
		source.backup(dir)
		target := startNode(t)
		target.restore(dir)
		target.want(options, source.query(options))
	}
	source.exec("ALTER CLUSTER RESET (purge_interval)")
	source.restore(dir)
	source.want(options, " ")
}

// Only roles that may read the verifiers get them, and only superusers set owners and roles.
func TestRightsOfStatements(t *testing.T) {
	n := startNode(t)
	n.exec("CREATE USER tenant PASSWORD 'secret' IN ROLE pg_monitor", "GRANT CREATE ON SCHEMA public TO tenant",
		"SET ROLE tenant")
	for _, statement := range []string{
		"SELECT * FROM walle.backup_catalog",
		"SELECT * FROM walle.verify_node",
		"COPY walle.restore_roles FROM STDIN (FORMAT binary)",
		`COPY walle.restore FROM STDIN (FORMAT binary, stream 's', access '{"Owner":"walle"}')`,
		`COPY walle.restore FROM STDIN (FORMAT binary, stream 's', access '{"Owner":"tenant","ACL":[{"Grantor":"walle"}]}')`,
	} {
		if _, err := n.conn.Exec(t.Context(), statement); !hasCode(err, insufficientPrivilege) {
			t.Errorf("%s: %v", statement, err)
		}
	}
}

// A restore must refuse ids and terms that leave no room, and roles that no statement could create.
func TestBadRows(t *testing.T) {
	n := startNode(t)
	r := &restore{cluster: n.conn, bar: terminal.NewBar(io.Discard)}
	for _, dump := range []string{
		`[`, `{"Future":1}`, `{"Roles":[{"Name":""}]}`, `{"Roles":[{"Name":"pg_x"}]}`,
		`{"Roles":[{"Name":"a"},{"Name":"a"}]}`, `{"Roles":[{"Name":"a","Verifier":"plain"}]}`,
		`{"Roles":[{"Name":"a","MemberOf":[{"Role":"a"}]}]}`, `{"Defaults":[{"Owner":"walle","Kind":1}]}`,
	} {
		if err := r.copyFrom(t.Context(), "COPY walle.restore_roles FROM STDIN (FORMAT binary)",
			func(w *rowWriter) error { return w.single([]byte(dump)) }); err == nil || n.conn.IsClosed() {
			t.Fatalf("%s: %v", dump, err)
		}
	}
	begin := func(name string, e replication.Entry) error {
		return r.copyFrom(t.Context(), "COPY walle.restore FROM STDIN (FORMAT binary, stream "+literal(name)+")",
			func(w *rowWriter) error { return w.entry(&e) })
	}
	refused := func(limit uint64) {
		t.Helper()
		over := limit + 1
		for _, e := range []replication.Entry{{ID: replication.EntryID(over)}, {Term: replication.Term(over)}} {
			if err := begin("bad", e); !hasCode(err, "22P04") {
				t.Errorf("%+v: %v", e, err)
			}
		}
	}
	refused(state.RestoreMax)
	n.exec("CREATE USER tenant", "GRANT CREATE ON SCHEMA public TO tenant", "SET ROLE tenant")
	refused(state.RestoreMaxUnprivileged)

	// The greatest stream that a tenant can make must survive a backup.
	must(t, begin("great", replication.Entry{ID: state.RestoreMaxUnprivileged, Term: state.RestoreMaxUnprivileged}))
	n.fill("great", 1)
	dir := t.TempDir()
	n.backup(dir)
	n.restore(dir, "--stream", "great", "--as", "again")
	n.exec("RESET ROLE")
	n.want("SELECT count(*) FROM again", "1")
}

// Terms are fencing tokens: they must rise over every restore, also of the same backup, and over a recovery after it.
func TestTermsRise(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	var last int64
	claim := func() {
		t.Helper()
		term, err := strconv.ParseInt(strings.Fields(n.query("CLAIM STREAM s"))[1], 10, 64)
		if err != nil || term <= last {
			t.Fatalf("term %d follows %d, %v", term, last, err)
		}
		last = term
		n.exec("RELEASE STREAM s")
	}
	n.exec("CREATE STREAM s")
	early := now()
	for _, until := range [][]string{nil, nil, {"--until", early}} {
		n.backup(dir)
		for range 2 {
			for range 3 {
				claim()
			}
			n.exec("DROP STREAM s")
			n.restore(append(until, dir)...)
		}
	}
	claim()

	// The streams with the greatest terms are no longer in the newest record, and the copy gets its name later.
	n.exec("DROP STREAM s")
	n.backup(dir)
	n.restore(dir, "--stream", "s", "--as", "copy", "--until", early)
	n.exec("ALTER STREAM copy RENAME TO s")
	claim()
}

// A stream that only elects a leader has no entries. A new one with its name must not pass for its restored copy.
func TestEmptyStreamExists(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	n.exec("CREATE STREAM leader", "CLAIM STREAM leader", "RELEASE STREAM leader")
	n.backup(dir)
	wantSays(t, n.restore(dir), "is there already")
	n.exec("DROP STREAM leader", "CREATE STREAM leader")
	wantSays(t, n.fails(RestoreCommand(), dir), "would repeat the terms")
	n.exec("DROP STREAM leader")
	n.restore(dir)
	wantSays(t, n.restore(dir), "is there already")
}

// A repeated restore must recognize its own streams, and must not take another for them.
func TestStreamExists(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	n.fill("s", 10)
	n.fill("s", 10)
	n.backup(dir)
	as := func(name string, more ...string) []string {
		return append([]string{dir, "--stream", "s", "--as", name}, more...)
	}
	n.restore(as("whole")...)
	n.restore(as("half", "--until", "10")...)
	n.fill("half", 1)
	n.fill("other", 20)
	n.exec("TRIM STREAM half TO 5", "TRIM STREAM s TO 5")
	wantSays(t, n.restore(as("half", "--until", "10")...), "is there already", "lacks entries 1-4 ")
	wantSays(t, n.fails(RestoreCommand(), as("whole", "--until", "10")...), "with entries after 10")
	wantSays(t, n.fails(RestoreCommand(), as("other")...), "with other entries")
	wantSays(t, n.fails(RestoreCommand(), dir), "is trimmed to entry 5")
}

// The last statement of an interrupted restore may end after the next run has listed the cluster's streams.
func TestStreamAppearsDuringRestore(t *testing.T) {
	source, dir := startNode(t), t.TempDir()
	source.fill("s", 10)
	source.backup(dir)
	restoreAfter := func(appear func(*node)) error {
		h, err := openHistory(t.Context(), place.Directory(dir))
		if err != nil {
			t.Fatal(err)
		}
		p, err := h.plan(t.Context(), selection{}, func(string) {})
		if err != nil {
			t.Fatal(err)
		}
		target := startNode(t)
		r := &restore{cluster: target.connect(), bar: terminal.NewBar(io.Discard), taken: map[string]streamKey{}}
		defer r.cluster.close(t.Context())
		must(t, r.restoreCluster(t.Context(), &plan{}))
		appear(target)
		return r.restoreOrCompare(t.Context(), p.jobs[0], nil)
	}
	if err := restoreAfter(func(n *node) { n.restore(dir) }); err != nil {
		t.Errorf("after the same stream: %v", err)
	}
	wantSays(t, fmt.Sprint(restoreAfter(func(n *node) { n.fill("s", 3) })), "with other entries")
}

// A restore must say so if no run has seen what a stream had at the time.
func TestUnseenAtTheTime(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	n.fill("reused", 3)
	n.backup(dir)
	n.exec("DROP STREAM reused")
	n.fill("reused", 7)
	n.fill("young", 10)
	then := now()
	n.exec("DROP STREAM reused", "TRIM STREAM young TO 9")
	n.backup(dir)
	wantSays(t, n.fails(RestoreCommand(), dir, "--stream", "reused", "--until", then), neverSaved)
	wantSays(t, n.restore(dir, "--stream", "young", "--as", "t", "--until", then), "may have had entries before 9")
	n.wantStreams("t 9-10, young 9-10")

	other := startNode(t)
	wantSays(t, other.fails(RestoreCommand(), dir, "--until", then), neverSaved, "again with --stream young")
	other.wantStreams("")
	other.restore(dir, "--until", then, "--stream", "young")
	other.wantStreams("young 9-10")
}

// --list must show what --stream and --until can bring back.
func TestList(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	n.fill("a", 10)
	n.fill("odd\x1b", 3)
	n.backup(dir)
	n.fill("a", 10)
	n.fill("brief", 1)
	then := now()
	n.exec("TRIM STREAM a TO 6", "ALTER STREAM a RENAME TO b", "DROP STREAM brief", "DROP STREAM \"odd\x1b\"")
	n.backup(dir)
	list := func(args ...string) string {
		return strings.Join(strings.Fields(n.restore(append(args, dir, "--list")...)), " ")
	}
	wantSays(t, list(), " 2 13 1 ", " 1 15 1 ", " 1-20 ", "was a", `"odd\x1b"`, "dropped")
	wantSays(t, list("--until", then), "cannot be restored: it existed then", "NOTE a ", " 1-20 ",
		"1-3 it may have had entries after 3")
	wantSays(t, list("--json"), `Z","streams":2,"entries":13,"roles":1,"incomplete_streams":0,"damaged":false} {"backup":`,
		`{"stream":"b",`, `"ranges":[[1,20]],`, `"dropped":false,"incomplete":false,"former_names":["a"]}`)
	wantSays(t, list("--json", "--until", then), `{"stream":"odd\u001b",`, `"ranges":[[1,3]],"warning":"it may have had`)
	wantSays(t, n.backup(dir, "--json"), `{"new_bytes":0,"new_entries":0,"place":"`, `"streams":1}`)
	wantSays(t, n.restore(dir, "--stream", "a", "--as", "old_name", "--json"), `"restored":1,"restored_before":0}`)
	n.restore(dir, "--stream", "b", "--as", "new_name", "--until", then)
	n.restore(dir, "--stream", "b", "--as", "trimmed", "--until", "5")
	n.wantStreams("b 6-20, new_name 1-20, old_name 6-20, trimmed 1-0")
}

// BenchmarkStreams shows that the cost of a backup and of a restore is linear in the number of streams.
func BenchmarkStreams(b *testing.B) {
	for _, streams := range []int{150, 1500} {
		b.Run(fmt.Sprint(streams), func(b *testing.B) {
			source := startNode(b)
			for i := range streams {
				source.fill(fmt.Sprint("s", i), 10)
			}
			var dir string
			b.Run("backup", func(b *testing.B) {
				source.t = b
				for b.Loop() {
					dir = source.t.TempDir()
					source.backup(dir)
				}
			})
			source.t, dir = b, b.TempDir()
			source.backup(dir)
			b.Run("again", func(b *testing.B) {
				source.t = b
				for b.Loop() {
					source.backup(dir)
				}
			})
			b.Run("restore", func(b *testing.B) {
				for b.Loop() {
					b.StopTimer()
					target := startNode(b)
					b.StartTimer()
					target.restore(dir)
				}
			})
		})
	}
}
