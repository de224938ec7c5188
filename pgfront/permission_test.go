package pgfront_test

import (
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/pgfront"
)

// need is what a kind of statement demands of a role.
type need struct {
	what string // a privilege on the stream, or one of the words below
	text string // a statement of that kind
}

const (
	nothing   = ""       // it concerns only the session
	owner     = "owner"  // of the stream; RENAME needs schema, too
	schema    = "schema" // CREATE on schema public
	superuser = "superuser"
	elsewhere = "elsewhere" // package catalog/rights decides that, and tests it
)

// needs has each kind of statement, by its type.
var needs = map[string][]need{
	"Select": {{"SELECT", "SELECT * FROM s"}, {"SELECT", "SELECT 1 WHERE EXISTS (SELECT FROM s)"}, {"SELECT", "TABLE s"},
		{"SELECT", "SELECT count(*) FROM s"}, {"SELECT", "SELECT FROM walle.verify('s')"}, {"SELECT", "SELECT FROM walle.backup('s')"},
		{"SELECT", "SELECT FROM s LIMIT 0"}, {"SELECT", "WITH x AS (SELECT * FROM s) SELECT FROM x"}},
	"TailStream": {{"SELECT", "TAIL STREAM s"}, {"SELECT", "TAIL STREAM s FROM 1"}},
	"Copy": {{"SELECT", "COPY s TO STDOUT"}, {"SELECT", "COPY (SELECT FROM s) TO STDOUT"}, {"INSERT", "COPY s FROM STDIN"},
		{schema, "COPY walle.restore FROM STDIN (FORMAT binary, stream 'restored')"}},
	"DeclareCursor": {{"SELECT", "DECLARE c CURSOR WITH HOLD FOR SELECT * FROM s"}},
	"Lock":          {{"SELECT", "LOCK s IN ACCESS SHARE MODE"}},
	"Listen":        {{"SELECT", "LISTEN s"}},
	"ClaimStream":   {{"INSERT", "CLAIM STREAM s"}},
	"Insert": {{"INSERT", "INSERT INTO s VALUES ('x')"}, {"INSERT, SELECT", "INSERT INTO s SELECT data FROM s"},
		{"INSERT, SELECT", "INSERT INTO s VALUES ((SELECT data FROM s))"}},
	"RenewStream":   {{"INSERT", "RENEW STREAM s"}},
	"ReleaseStream": {{"INSERT", "RELEASE STREAM s"}},
	"TrimStream":    {{"TRUNCATE", "TRIM STREAM s TO 1"}, {"TRUNCATE, SELECT", "TRIM STREAM s TO (SELECT count(*) + 1 FROM s)"}},
	"Explain": {{"SELECT", "EXPLAIN SELECT * FROM s"}, {"INSERT", "EXPLAIN INSERT INTO s VALUES ('x')"}, {"SELECT", "EXPLAIN TAIL STREAM s"},
		{owner, "EXPLAIN ALTER STREAM s SET (replicas = 1)"}, {superuser, "EXPLAIN DROP NODE n1"}, {superuser, "EXPLAIN ALTER NODE n1 DRAIN"},
		{superuser, "EXPLAIN ALTER STREAM s RECOVER FROM n1"}},
	"AlterStream": {{owner, "ALTER STREAM s SET (lease = '5s')"}, {owner, "ALTER STREAM s SET (replicas = 1)"}, {owner, "ALTER STREAM s CANCEL"},
		{owner, "ALTER STREAM s RENAME TO s"}, {superuser, "ALTER STREAM s RECOVER FROM n1"}},
	"CreateConsumer":   {{"SELECT", "CREATE CONSUMER c ON s FROM 99"}}, // slt/consumer_rights.slt has the others
	"AlterConsumer":    {{superuser, "ALTER CONSUMER c RECOVER FROM n1"}},
	"DropTable":        {{elsewhere, ""}},
	"CreateSchema":     {{elsewhere, ""}},
	"AckConsumer":      {{elsewhere, ""}},
	"Receive":          {{elsewhere, ""}},
	"Receipts":         {{elsewhere, ""}},
	"GrantConsumer":    {{elsewhere, ""}},
	"Control":          {{elsewhere, ""}},
	"DropConsumer":     {{elsewhere, ""}},
	"CreateIndex":      {{owner, "CREATE INDEX ON s (data)"}},
	"DropIndex":        {{elsewhere, ""}}, // index.slt
	"DropStream":       {{owner, "DROP STREAM s"}},
	"CreateStream":     {{schema, "CREATE STREAM made"}},
	"AlterNode":        {{superuser, "ALTER NODE n1 CANCEL"}},
	"DropNode":         {{superuser, "DROP NODE n1"}},
	"CreateCluster":    {{superuser, "CREATE CLUSTER c WITH (address = '127.0.0.1:1', connect = false)"}},
	"AlterCluster":     {{superuser, "ALTER CLUSTER c RENAME TO d"}, {superuser, "ALTER CLUSTER c SET (address = '127.0.0.1:2', connect = false)"}},
	"AdoptArchive":     {{superuser, "ADOPT ARCHIVE"}},
	"AlterIndex":       {{nothing, "ALTER INDEX IF EXISTS nowhere RESET (fillfactor)"}},
	"Comment":          {{owner, "COMMENT ON TABLE s IS NULL"}},
	"RenameRelation":   {{owner, "ALTER INDEX s_pkey RENAME TO made"}},
	"Analyze":          {{nothing, "ANALYZE"}},
	"VacuumFull":       {{superuser, "VACUUM FULL"}},
	"DropCluster":      {{superuser, "DROP CLUSTER d"}},
	"Prepare":          {{nothing, "PREPARE p AS SELECT * FROM s"}},
	"Execute":          {{"SELECT", "PREPARE p AS SELECT * FROM s; EXECUTE p"}},
	"Begin":            {{nothing, "BEGIN"}},
	"Savepoint":        {{nothing, "BEGIN; SAVEPOINT a"}},
	"RollbackTo":       {{nothing, "BEGIN; SAVEPOINT a; ROLLBACK TO a"}},
	"ReleaseSavepoint": {{nothing, "BEGIN; SAVEPOINT a; RELEASE a"}},
	"Commit":           {{nothing, "COMMIT"}},
	"Rollback":         {{nothing, "ROLLBACK"}},
	"Set":              {{nothing, "SET work_mem = '1MB'"}},
	"SetTransaction":   {{nothing, "SET SESSION CHARACTERISTICS AS TRANSACTION READ WRITE"}},
	"SetConstraints":   {{nothing, "SET CONSTRAINTS ALL DEFERRED"}},
	"Show":             {{nothing, "SHOW work_mem"}},
	"Reset":            {{nothing, "RESET work_mem"}},
	"Discard":          {{nothing, "DISCARD PLANS"}},
	"CreateExtension":  {{nothing, "CREATE EXTENSION IF NOT EXISTS pg_stat_statements"}},
	"Deallocate":       {{nothing, "DEALLOCATE ALL"}},
	"Fetch":            {{nothing, "BEGIN; DECLARE c CURSOR FOR SELECT 1; FETCH c"}},
	"CloseCursor":      {{nothing, "CLOSE ALL"}},
	"Unlisten":         {{nothing, "UNLISTEN *"}},
	"Empty":            {{nothing, ""}},
	"Unsupported":      {{nothing, "VACUUM"}},
	"CreateRole":       {{elsewhere, ""}}, "AlterRole": {{elsewhere, ""}}, "SetRoleDefault": {{elsewhere, ""}}, "RenameRole": {{elsewhere, ""}},
	"DropRole": {{elsewhere, ""}}, "GrantRole": {{elsewhere, ""}}, "Grant": {{elsewhere, ""}}, "AlterDefaults": {{elsewhere, ""}},
	"ReassignOwned": {{elsewhere, ""}}, "DropOwned": {{elsewhere, ""}}, "AlterOwner": {{elsewhere, ""}},
}

// denied is the error of a role that lacks what a statement needs.
var denied = map[string]string{owner: "42501 must be owner of table s", schema: "42501 permission denied for schema public", superuser: "42501 permission denied for "}

// TestNeeds: each statement is refused to a role that lacks what the statement needs, although it has all else, and
// only to that one. A new statement of package sql fails this test until it has an entry.
func TestNeeds(t *testing.T) {
	t.Parallel()
	for _, kind := range pgfront.StatementTypes(t, "sql") {
		if needs[kind] == nil {
			t.Errorf("nothing says what %s needs", kind)
		}
	}
	p := servePeople(t, 1, "anna")
	boss := p.as("walle", 0)
	create := rights.Grant{Kind: rights.Schemas, Privileges: []string{"CREATE"}, To: []string{"anna"}}
	noCreate := create
	noCreate.Revoke = true
	for kind, list := range needs {
		for _, n := range list {
			if n.what == elsewhere {
				continue
			}
			check := func(why, want string) {
				t.Helper()
				conn := p.as("anna", 0)
				exec(t, conn, "SET statement_timeout = '200ms'", "SET client_min_messages = error")
				if got := run(conn, n.text); want == "" && strings.HasPrefix(got, "42501") || !strings.HasPrefix(got, want) {
					t.Errorf("%s: %s, %s: %q, want %q", kind, n.text, why, got, want)
				}
				conn.Close(t.Context())
			}
			exec(t, boss, "DROP STREAM IF EXISTS s", "DROP STREAM IF EXISTS made", "CREATE STREAM s")
			p.grant("ALL", "s", "anna")
			switch n.what {
			case nothing:
				p.revoke("ALL", "s", "anna")
				p.grant("UPDATE", "s", "anna")
				check("with no right", "")
			case owner:
				check("without being the owner", denied[owner])
				p.change(func(e *rights.Edit) error { return e.SetOwner("s", "anna") })
				p.change(func(e *rights.Edit) error { return e.Grant(create) })
				check("as the owner", "")
				p.change(func(e *rights.Edit) error { return e.Grant(noCreate) })
			case schema:
				check("without a right on the schema", denied[schema])
				p.change(func(e *rights.Edit) error { return e.Grant(create) })
				check("with that right", "")
				p.change(func(e *rights.Edit) error { return e.Grant(noCreate) })
			case superuser:
				p.change(func(e *rights.Edit) error { return e.SetOwner("s", "anna") })
				check("without being a superuser", denied[superuser])
				p.change(func(e *rights.Edit) error { return e.AlterRole("anna", rights.RoleOptions{Set: rights.Superuser}) })
				check("as a superuser", "")
				p.change(func(e *rights.Edit) error { return e.AlterRole("anna", rights.RoleOptions{Clear: rights.Superuser}) })
			default:
				for one := range strings.SplitSeq(n.what, ", ") {
					p.revoke(one, "s", "anna")
					check("without "+one, "42501 permission denied for table s")
					p.grant(one, "s", "anna")
				}
				p.revoke("ALL", "s", "anna")
				p.grant(n.what, "s", "anna")
				check("with these rights alone", "")
			}
		}
	}
}

// TestSuperuserTold: psql and drivers are told whether a session is a superuser's.
func TestSuperuserTold(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 1, "anna")
		for role, want := range map[string]string{"walle": "on", "anna": "off"} {
			if got := p.as(role, 0).PgConn().ParameterStatus("is_superuser"); got != want {
				t.Errorf("is_superuser of %s is %s", role, got)
			}
		}
		boss := p.as("walle", 0)
		for _, step := range [][2]string{{"SET ROLE anna", "off"}, {"RESET ROLE", "on"}, {"BEGIN", "on"},
			{"SET SESSION AUTHORIZATION anna", "off"}, {"ROLLBACK", "on"}} {
			exec(t, boss, step[0])
			if got := boss.PgConn().ParameterStatus("is_superuser"); got != step[1] {
				t.Errorf("after %s, is_superuser is %s", step[0], got)
			}
			eventually(t, boss, step[1], "SHOW is_superuser")
		}
	})
}
