package main

import (
	"os"
	"path/filepath"
)

// The commands fill a table and read it, and its definition and its counter survive a restore.
func testTable(s shell) {
	const create = `CREATE OR ALTER TABLE builds (
    id bigint GENERATED ALWAYS AS IDENTITY (START WITH 10) CONSTRAINT one_build PRIMARY KEY,
    name text,
    token uuid NOT NULL DEFAULT gen_random_uuid(),
    version integer,
    CONSTRAINT counted CHECK (version > 0)
);`
	dir := s.TempDir()
	sql := func(want, statement string) {
		s.Helper()
		s.want(want, "", "sql", "--fail-on-warning", "-c", statement)
	}
	load := func(want, name, content string, flags ...string) {
		s.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			s.Fatal(err)
		}
		s.want(want, "", append([]string{"load", "builds", path}, flags...)...)
	}
	for range 2 {
		sql("CREATE TABLE", create)
	}
	load("…2 rows…", "new.csv", "name,version\na,1\nb,2\n")
	load("…1 row…", "old.csv", "id,name\n500,c\n")
	load("…1 row…", "again.csv", "id,name\n500,c\n3,d\n", "--skip-existing")
	load("…error: …other rows give it…", "mixed.jsonl", `{"name":"x"}`+"\n"+`{"id":4}`+"\n")
	load("…error: …counted…", "wrong.csv", "id,version\n5,0\n")
	s.want("…5…", `{"name":"e","version":5}`, "append", "builds")
	sql("…10a1 11b2 500c 3d 502e5, 5…", "SELECT string_agg(concat(id, name, version), ' ') || ', ' || count(DISTINCT token) FROM builds")
	s.want(`{"id":502,"name":"e","token":"…","version":5}`, "", "tail", "builds", "-n", "1")
	s.want("…id…name…token…version…", "", "stream", "show", "builds")

	sql("CREATE TABLE", "CREATE TABLE steps (build text, n int) WITH (key = 'build')")
	s.want("…1…", `{"build":"a","version":1}`, "append", "steps")
	s.want(`{"version":1,"build":"a","n":null}`, "", "tail", "steps")

	restore := func() {
		backup := s.TempDir()
		s.want("…", "", "backup", backup)
		sql("DROP TABLE", "DROP TABLE builds")
		s.want("…", "", "restore", backup, "--stream", "builds")
		s.want(create, "", "schema", "builds", "--no-owner")
	}
	restore()
	sql("…trusted…", "INSERT INTO builds DEFAULT VALUES RETURNING CASE WHEN id BETWEEN 503 AND 510 THEN 'trusted' END")
	sql("…900…", "SELECT setval('builds_id_seq', 900)")
	restore()
	sql("…901…", "INSERT INTO builds DEFAULT VALUES RETURNING id")
}

// Further keys guard a load, are printed as they are, and hold in a restored table, also after a trim or an erasure.
func testTableKeys(s shell) {
	const create = `CREATE OR ALTER TABLE facts (
    id bigserial PRIMARY KEY,
    stream text NOT NULL,
    version integer NOT NULL,
    mail text NULL,
    CONSTRAINT once UNIQUE (stream, version),
    CONSTRAINT one_mail UNIQUE (mail)
) WITH (expiring_keys = true);
CREATE UNIQUE INDEX IF NOT EXISTS placed ON facts (stream, id);`
	sql := func(want, statement string) {
		s.Helper()
		s.want(want, "", "sql", "--fail-on-warning", "-c", statement)
	}
	const again = "INSERT INTO facts (stream, version, mail) VALUES ('a', 0, 'z')"
	sql("…CREATE INDEX", create)
	file, backup := inputFile(s.T, "facts.csv", "stream,version,mail\na,0,x\na,1,y\na,0,z\n"), s.TempDir()
	s.want("…error: …once…--skip-existing…", "", "load", "facts", file)
	s.want("…2 rows…", "", "load", "facts", file, "--skip-existing")
	sql("…CREATE INDEX", create)

	s.want("…", "", "backup", backup)
	sql("…", "TRIM STREAM facts BEFORE 2")
	sql("INSERT 0 1", again)
	s.want("…", "", "backup", backup)
	sql("DROP TABLE", "DROP TABLE facts")
	s.want("…error: …one_mail…", "", "restore", backup, "--stream", "facts", "--erase", "mail=gone", "--erase-entry", "all")
	s.want("…error: …version…", "", "restore", backup, "--stream", "facts", "--from", "1")
	s.want("…", "", "restore", backup, "--stream", "facts")
	s.want(create, "", "schema", "facts", "--no-owner")
	sql("…error: …once…", again)
	sql("…[y z]…", "SELECT '[' || string_agg(mail, ' ') || ']' FROM facts")

	// A table that was set up in steps, and whose copy takes its place.
	const index = "CREATE UNIQUE INDEX IF NOT EXISTS paired ON staged (b, c)"
	sql("…INSERT 0 1", "CREATE TABLE staged (a int, b int); ALTER TABLE staged ADD PRIMARY KEY (a), ADD c int NOT NULL, "+
		"ADD at timestamptz NOT NULL DEFAULT now(); "+index+"; INSERT INTO staged VALUES (1, 1, 1)")
	s.want("…", "", "backup", backup)
	s.want("…", "", "restore", backup, "--stream", "staged", "--as", "staged_new")
	s.want("…paired1…", "", "schema", "staged_new")
	sql("ALTER TABLE", "ALTER TABLE staged RENAME TO staged_old")
	sql("ALTER TABLE", "ALTER TABLE staged_new RENAME TO staged")
	sql("…CREATE INDEX", index)
	sql(`…error: …"paired"…`, "INSERT INTO staged VALUES (2, 1, 1)")
	sql("DROP TABLE", "DROP TABLE staged_old")
	sql("…[paired staged_pkey]…", "SELECT '[' || string_agg(indexname, ' ' ORDER BY indexname) || ']' FROM pg_indexes WHERE tablename = 'staged'")
}
