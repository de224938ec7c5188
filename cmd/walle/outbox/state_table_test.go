package outbox

import (
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestDumps_Slow fails if the state table breaks a dump, if a restored copy does not work, or if a relay overlooks that
// the copy is behind the stream.
func TestDumps_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o := newOutbox(t, identity+"n int")
	o.database.run(`CREATE ROLE @owner LOGIN; GRANT CREATE ON DATABASE postgres TO @owner;
		ALTER DEFAULT PRIVILEGES IN SCHEMA @ REVOKE ALL ON TABLES FROM @; ALTER DEFAULT PRIVILEGES IN SCHEMA @ REVOKE ALL ON SEQUENCES FROM @;
		ALTER SCHEMA @ OWNER TO @owner; ALTER TABLE outbox OWNER TO @owner;
		CREATE ROLE @backup; GRANT SELECT ON outbox TO @backup; CREATE ROLE @app; GRANT INSERT ON outbox TO @app`)
	asOwner := func(program string, args ...string) {
		t.Helper()
		_, err := o.pg.Run(t.Context(), program, append(args, "--dbname", strings.Replace(o.from, "@", "owner@", 1))...)
		must(t, err)
	}
	restore := func(flags ...string) {
		t.Helper()
		o.database.run("DROP SCHEMA @ CASCADE")
		asOwner("pg_restore", append(flags, "--no-owner", o.name+".dump")...)
	}
	const readers = "SELECT has_table_privilege('@backup', 'outbox_walle', 'SELECT'), has_table_privilege('@app', 'outbox_walle', 'SELECT')"
	o.insert(1, 1)
	o.drain("--create")
	o.database.want(readers, "t|f")
	o.database.run("REVOKE SELECT ON outbox_walle FROM @backup")
	o.drain()
	o.database.want(readers, "f|f")
	o.insert(2, 2)
	asOwner("pg_dump", "--schema", o.name, "--format=custom", "--file", o.name+".dump")

	restore()
	o.drain()
	o.has("1 2")

	restore("--schema-only")
	o.start().fails(exitConflict, "has entries 1 to 2, of which")
	asOwner("pg_restore", "--data-only", o.name+".dump")
	o.start().fails(1, "before its data").followHint()
	o.start().fails(exitConflict, "PostgreSQL has no record of entry 2")

	restore("--schema-only")
	o.database.run("REVOKE ALL ON outbox_walle FROM @")
	o.stream += "staging"
	o.insert(3, 3)
	o.start("--create").fails(1, "may not use the state table").followHint()
	for _, p := range []process{o.start("--create", "--drain"), o.start("--create", "--drain")} {
		must(t, p.wait())
	}
	o.has("3")
}

// TestRowSecurityLasts_Slow fails if the state table shows a role the rows that a policy hides from it.
func TestRowSecurityLasts_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o := newOutbox(t, identity+"n int")
	o.database.run("ALTER TABLE outbox ENABLE ROW LEVEL SECURITY; ALTER ROLE @ BYPASSRLS; CREATE ROLE @tenant; GRANT SELECT ON outbox TO @tenant")
	o.drain("--create")
	o.database.want("SELECT has_table_privilege('@tenant', 'outbox_walle', 'SELECT')", "f")
}

// TestReleasedState_Slow fails if a batch that release 0.5 has stored is lost, or if that release's table is not shared.
func TestReleasedState_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o := newOutbox(t, identity+"n int")
	stream := o.walle.run("CREATE STREAM @ (n int)",
		"SELECT stream_id || '-' || to_hex((extract(epoch FROM created_at) * 1e6)::bigint) FROM walle.streams WHERE name = '@'")
	o.database.run(`CREATE ROLE @backup; GRANT SELECT ON outbox TO @backup; SET ROLE @;
		CREATE TABLE outbox_walle (id text PRIMARY KEY, state jsonb NOT NULL, first_id bigint, stray_id bigint, columns jsonb, batch bytea);
		INSERT INTO outbox_walle VALUES ('f974842d', '{"stream_id": "` + stream + `", "stream": "@", "term": 1,
			"after": {"entry_id": 0, "term": 0, "appended_at": 0}, "end": {"entry_id": 2, "term": 1, "appended_at": 1}}',
			7, NULL, '["n"]', E'7\t1\n8\t2\n'); RESET ROLE`)
	o.insert(3, 3)
	o.drain()
	o.has("1 2 3")
	o.database.want("SELECT id, has_table_privilege('@backup', 'outbox_walle', 'SELECT') FROM outbox_walle", "f974842d|t")
}
