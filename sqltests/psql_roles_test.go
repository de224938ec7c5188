package sqltests_test

import (
	"fmt"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// rolesMade makes what the commands of psql show: roles with all attributes, members, owners, grants and defaults.
var rolesMade = []string{
	"CREATE ROLE clerk CREATEROLE CREATEDB NOINHERIT CONNECTION LIMIT 3 VALID UNTIL '2030-01-01 12:00'",
	"CREATE ROLE chief SUPERUSER REPLICATION BYPASSRLS LOGIN CONNECTION LIMIT 0 VALID UNTIL 'infinity'",
	`CREATE USER "Anna B" IN ROLE clerk, pg_monitor`,
	"CREATE GROUP readers ADMIN clerk",
	"ALTER ROLE clerk SET work_mem = '5MB'",
	"GRANT SELECT, INSERT ON letters TO readers, PUBLIC",
	`GRANT TRUNCATE ON letters TO "Anna B" WITH GRANT OPTION`,
	"GRANT CREATE ON SCHEMA public TO readers",
	"ALTER TABLE papers OWNER TO clerk",
	"GRANT ALL ON papers TO chief",
	"REVOKE ALL ON books FROM CURRENT_USER",
	"ALTER DEFAULT PRIVILEGES FOR ROLE clerk GRANT SELECT ON TABLES TO readers",
	"ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT INSERT ON TABLES TO clerk",
	"ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC",
}

// rolesShown are commands and queries that show them.
var rolesShown = []string{
	`\du`, `\dg clerk`, `\du pg_*`, `\dp`, `\z letters`, `\ddp`, `\dn+ public`, `\dt`, `\drds`,
	"SELECT rolname, rolsuper, rolinherit, rolcreaterole, rolcanlogin, rolconnlimit, rolpassword, rolvaliduntil, rolconfig FROM pg_roles ORDER BY rolname COLLATE \"C\";",
	"SELECT usename, usesuper, valuntil, useconfig FROM pg_user ORDER BY 1;",
	"SELECT usename, passwd FROM pg_shadow ORDER BY 1;",
	"SELECT groname, array_length(grolist, 1) FROM pg_group ORDER BY 1;",
	"SELECT roleid::regrole, member::regrole, grantor::regrole, admin_option FROM pg_auth_members ORDER BY roleid::regrole::text, member::regrole::text;",
	"SELECT relname, relowner::regrole, relacl FROM pg_class WHERE relname IN ('letters', 'books', 'papers') ORDER BY 1;",
	"SELECT relname, grantee::regrole, grantor::regrole, privilege_type, is_grantable FROM pg_class, aclexplode(relacl) WHERE relname IN ('letters', 'papers') ORDER BY relname, grantee, privilege_type;",
	// psql 17 shows "(none)" where the length is 0.
	"SELECT array_length(relacl, 1), array_dims(relacl), array_to_json(relacl, true), relacl[1], relacl[1:2], relacl::text[] || 'x'::text FROM pg_class WHERE relname = 'books';",
	"SELECT tablename, tableowner FROM pg_tables WHERE schemaname = 'public' ORDER BY 1;",
	"SELECT schema_name, schema_owner FROM information_schema.schemata WHERE schema_name = 'public';",
	"SELECT pg_get_userbyid(10), pg_get_userbyid(1), to_regrole('nosuch'), 'pg_monitor'::regrole::oid;",
	"SELECT r, p, has_table_privilege(r, 'letters', p) FROM unnest(ARRAY['Anna B', 'clerk', 'chief', 'public']) r, unnest(ARRAY['select', 'update', 'truncate', 'truncate with grant option', 'delete, insert']) p ORDER BY 1, 2;",
	"SELECT has_table_privilege('clerk', 'papers', 'update'), has_table_privilege('Anna B', 'papers', 'update'), has_table_privilege('clerk', 99999::oid, 'select');",
	"SELECT has_schema_privilege('readers', 'public', 'create'), has_schema_privilege('clerk', 'public', 'create'), has_schema_privilege('Anna B', 'public', 'create, usage');",
	"SELECT has_database_privilege('clerk', current_database(), 'temp'), has_database_privilege('clerk', current_database(), 'create');",
	"SELECT pg_has_role('Anna B', 'clerk', 'usage'), pg_has_role('Anna B', 'readers', 'usage'), pg_has_role('Anna B', 'readers', 'member'), pg_has_role('chief', 'readers', 'member'), pg_has_role('clerk', 'readers', 'member with admin option');",
	"SELECT has_table_privilege('nosuch', 'letters', 'select');",
	"SELECT has_table_privilege('clerk', 'letters', 'usage');",
	"SELECT acldefault('r', 10), acldefault('n', 10), acldefault('d', 10);",
}

// TestPsqlRoles_Slow fails where psql shows roles and rights differently than with PostgreSQL.
func TestPsqlRoles_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o, c := oracle(t), cluster(t, 1)
	theirs, ours := connect(t, o.DSN()), connect(t, c.DSN(1))
	for _, name := range []string{"letters", "books", "papers"} {
		mustExec(t, theirs, "DROP TABLE IF EXISTS "+name, fmt.Sprintf(streamAsTable, name))
		mustExec(t, ours, "CREATE STREAM "+name)
	}
	mustExec(t, theirs, rolesMade...)
	mustExec(t, ours, rolesMade...)
	want, got := psql(t, o.DSN(), rolesShown), psql(t, c.DSN(1), rolesShown)
	for i, command := range rolesShown {
		if got[i] != want[i] {
			t.Errorf("%s\nWALLE\n%s\nPostgreSQL\n%s", command, got[i], want[i])
		}
	}
	mustExec(t, theirs, "REASSIGN OWNED BY clerk TO CURRENT_USER", "DROP OWNED BY clerk", "DROP OWNED BY chief", `DROP OWNED BY "Anna B"`, "DROP OWNED BY readers",
		`DROP ROLE clerk, chief, "Anna B", readers`,
		"ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS TO PUBLIC", "DROP TABLE letters, books, papers")
}
