package sqltests_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// streamAsTable makes, in PostgreSQL, the table that a stream looks like.
const streamAsTable = `CREATE TABLE %s (
	entry_id bigint PRIMARY KEY, term bigint NOT NULL, appended_at timestamptz NOT NULL, data bytea NOT NULL)`

// declaredColumns are the columns of the stream and the table parcels.
const declaredColumns = `who varchar(20) NOT NULL DEFAULT 'it''s me', amount numeric(10,2) DEFAULT 0, rate real DEFAULT -1.5,
	n bigint DEFAULT -1, paid boolean DEFAULT true, doc jsonb DEFAULT '{"a":1}', tags char(2)[] DEFAULT '{}',
	day date DEFAULT '2024-02-29', took interval day to second(2), at timestamp(0)`

// assignedColumns gives a table the defaults that every stream shows, but for that of term.
const assignedColumns = "ALTER term SET DEFAULT 0, ALTER appended_at SET DEFAULT clock_timestamp()"

// psql runs the steps in one session of psql and returns what it has printed for each.
func psql(t *testing.T, dsn string, steps []string) []string {
	t.Helper()
	path := installed.Client(t, "psql")
	const mark = "=-=-="
	cfg, err := pgx.ParseConfig(dsn)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(path, "-X", "-h", cfg.Host, "-p", fmt.Sprint(cfg.Port), "-U", cfg.User, "-P", "pager=off", cfg.Database)
	cmd.Env = append(os.Environ(), "LC_ALL=C", "PGTZ=UTC")
	cmd.Stdin = strings.NewReader(strings.Join(steps, "\n\\echo "+mark+"\n") + "\n\\echo " + mark + "\n")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("psql: %v\n%s", err, out)
	}
	answers := strings.Split(string(bytes.TrimRight(out, " ")), mark+"\n")
	if len(answers) != len(steps)+1 {
		t.Fatalf("psql answered %d of %d steps:\n%s", len(answers)-1, len(steps), out)
	}
	return answers[:len(steps)]
}

// metaCommands are those of psql that show nothing in which a stream differs from a table, or
// WALLE from a fresh PostgreSQL: owners of schemas, sizes and descriptions of the system's own
// objects are such differences.
var metaCommands = []string{
	`\d`, `\d letters`, `\d+ letters`, `\d letters_pkey`, `\d+ letters_pkey`, `\d let*`, `\d nothing`, `\d public.letters`,
	`\d+ parcels`, `SELECT amount, tags, took FROM parcels \gdesc`,
	`\dt`, `\dt public.*`, `\dt let*`, `\dtvmsE`, `\di`, `\di let*`, `\dS`, `\dtS pg_cl*`, `\dvS`, `\dv`, `\dm`, `\ds`, `\dE`, `\dP`,
	`\dp`, `\z letters`, `\ddp`, `\df`, `\df abs`, `\df nothing`, `\dfS convert*`, `\da`, `\dw`, `\dT`, `\dC`, `\dD`, `\do`, `\dd`, `\db`, `\dc`,
	`\dO`, `\dX`, `\dy`, `\dl`, `\drds`, `\drds app`, `\dRp`, `\dRs`, `\des`, `\det`, `\deu`, `\dew`, `\dFp nothing`, `\dconfig DateStyle`,
	`\df+ now`, `\dfS json*`, `\dfw pg_catalog.*`, `\dft pg_catalog.*`, `\df pg_catalog.abs int`, `\daS`, `\doS`, `\do+ pg_catalog.-`, `\do - int int`,
	`\dTS+`, `\dT information_schema.*`, `\dC+ int4`, `\dcS`, `\dDS+`, `\dO+ pg_catalog."C"`, `\dF`, `\dF+ english`, `\dFd+`, `\dFp+`, `\dFt+`,
	`\dA+`, `\dAc btree`, `\dAo btree integer_ops`, `\dAp btree integer_ops`,
	`\sf now`, `\sf+ lower(text)`, `\sf jsonb_set`, `\sf max(int)`, `\sf pg_catalog.obj_description(oid)`,
	`\encoding`, `\conninfo`, `\sf abs`, `\sv letters`, `SELECT entry_id, data FROM letters \gdesc`,
	`SELECT 'letters_pkey'::regclass, pg_get_indexdef('letters_pkey'::regclass, 0, true);`,
	`SELECT * FROM pg_indexes WHERE schemaname = 'public';`,
	`SELECT pg_get_constraintdef(oid), conname, contype, conkey FROM pg_constraint WHERE conrelid = 'letters'::regclass;`,
	`SELECT indnatts, indisprimary, indkey, indclass FROM pg_index WHERE indrelid = 'letters'::regclass;`,
	`SELECT table_name, constraint_name FROM information_schema.table_constraints WHERE constraint_type = 'PRIMARY KEY' AND table_schema = 'public';`,
	`SELECT table_name, column_name, ordinal_position FROM information_schema.key_column_usage WHERE table_schema = 'public';`,
	`SELECT * FROM pg_timezone_names WHERE name IN ('Europe/Berlin', 'Asia/Kolkata', 'UTC') ORDER BY name;`,
	`SELECT word FROM pg_get_keywords() WHERE catcode = 'R' ORDER BY 1 LIMIT 5;`,
	completeTable, completeColumn, completeSetting, completeSchema,
}

// What psql 15 sends when the tab key is pressed, behind SELECT * FROM let, within the columns of letters, and so on.
const (
	completeTable = `SELECT c.relname, NULL::pg_catalog.text FROM pg_catalog.pg_class c
WHERE c.relkind IN ('r', 'S', 'v', 'm', 'f', 'p') AND (c.relname) LIKE 'let%' AND pg_catalog.pg_table_is_visible(c.oid)
 AND c.relnamespace <> (SELECT oid FROM pg_catalog.pg_namespace WHERE nspname = 'pg_catalog')
UNION ALL
SELECT NULL::pg_catalog.text, n.nspname FROM pg_catalog.pg_namespace n
WHERE n.nspname LIKE 'let%' AND n.nspname NOT LIKE E'pg\\_%'
LIMIT 1000;`
	completeColumn = `SELECT attname FROM pg_catalog.pg_attribute a, pg_catalog.pg_class c
WHERE c.oid = a.attrelid AND a.attnum > 0 AND NOT a.attisdropped AND (attname) LIKE '%' AND c.relname = 'letters' AND pg_catalog.pg_table_is_visible(c.oid)
LIMIT 1000;`
	completeSetting = `SELECT pg_catalog.lower(name) FROM pg_catalog.pg_settings
WHERE context IN ('user', 'superuser') AND pg_catalog.lower(name) LIKE pg_catalog.lower('statement\_t%') LIMIT 1000;`
	completeSchema = `SELECT nspname FROM pg_catalog.pg_namespace WHERE nspname NOT LIKE E'pg\\_%' AND nspname LIKE 'pub%' LIMIT 1000;`
)

// TestPsqlLikePostgreSQL_Slow fails where psql prints something else for a stream than PostgreSQL
// has it print for an equal table.
func TestPsqlLikePostgreSQL_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o := oracle(t)
	mustExec(t, connect(t, o.DSN()), fmt.Sprintf(streamAsTable, "letters"),
		strings.Replace(fmt.Sprintf(streamAsTable, "parcels"), "data bytea NOT NULL", declaredColumns, 1),
		"ALTER TABLE letters "+assignedColumns, "ALTER TABLE parcels "+assignedColumns,
		// PostgreSQL stores no null as the default of a column, but it does for an argument.
		"CREATE SCHEMA walle", "CREATE FUNCTION walle.null_term(term bigint DEFAULT NULL) RETURNS bigint RETURN term",
		"UPDATE pg_attrdef SET adbin = (SELECT proargdefaults FROM pg_proc WHERE proname = 'null_term') "+
			"WHERE adnum = 2 AND adrelid IN ('letters'::regclass, 'parcels'::regclass)",
		// A stream has an identity without a sequence in the catalogs.
		"UPDATE pg_attribute SET attidentity = 'd' WHERE attnum = 1 AND attrelid IN ('letters'::regclass, 'parcels'::regclass)",
		"SET client_min_messages = error", // about wal_level
		"CREATE PUBLICATION letters FOR TABLE letters WITH (publish = 'insert')",
		"CREATE PUBLICATION parcels FOR TABLE parcels WITH (publish = 'insert')")
	c := cluster(t, 1)
	mustExec(t, connect(t, c.DSN(1)), "CREATE STREAM letters", "CREATE STREAM parcels ("+declaredColumns+")")
	// What \conninfo says of the session, in a sentence or, from psql 18 on, in a table.
	session := regexp.MustCompile(`database "\w+" as|at port "\d+"|(?m:^ (Database|Server Port|Backend PID|Superuser) +\| .*)`)
	layout := regexp.MustCompile(`[ -]+`)
	want, got := psql(t, o.DSN(), metaCommands), psql(t, c.DSN(1), metaCommands)
	for i, command := range metaCommands {
		want, got := session.ReplaceAllString(want[i], ""), session.ReplaceAllString(got[i], "")
		if command == `\conninfo` { // the width of its table depends on the process number
			want, got = layout.ReplaceAllString(want, ""), layout.ReplaceAllString(got, "")
		}
		if got != want {
			t.Errorf("%s\nWALLE\n%s\nPostgreSQL\n%s", command, got, want)
		}
	}
}

// TestPsqlShowsKey_Slow fails if \d lacks the index or the constraint on the key of a stream.
func TestPsqlShowsKey_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	dsn := cluster(t, 1).DSN(1)
	for _, c := range []struct{ name, definition, want string }{
		{"payments", "(request uuid PRIMARY KEY) WITH (writers = 'any')", `
    "payments_pkey" PRIMARY KEY, btree (request)
    "payments_entry_id_key" UNIQUE CONSTRAINT, btree (entry_id) REPLICA IDENTITY
`},
		{"events", "(cart text) WITH (writers = 'any', key = 'cart')", `
    "events_pkey" PRIMARY KEY, btree (entry_id)
    "events_version_key" UNIQUE CONSTRAINT, btree (cart, version)
`},
		{"orders", "(customer text) WITH (key = 'customer')", `
    "orders_pkey" PRIMARY KEY, btree (entry_id)
    "orders_customer_idx" btree (customer)
`},
	} {
		got := psql(t, dsn, []string{"CREATE STREAM " + c.name + c.definition + ";", `\d ` + c.name})[1]
		if !strings.Contains(got, "Indexes:"+c.want) {
			t.Errorf("got\n%s\nwant%s", got, c.want)
		}
	}
}

// TestDump_Slow fails where pg_dumpall does not say at once, and in one line, that it cannot be used.
func TestDump_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 1)
	out, err := exec.Command(installed.Client(t, "pg_dumpall"), "-d", c.DSN(1)).CombinedOutput()
	const refused = "FATAL:  pg_dumpall is not supported\nHINT:  Use pg_dump"
	if err == nil || !strings.Contains(string(out), refused) || strings.Count(string(out), "error:") != 1 {
		t.Errorf("%v\n%s", err, out)
	}
}
