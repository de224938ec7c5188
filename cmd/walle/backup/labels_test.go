package backup

import "testing"

// TestLabels fails if a restored table lacks comments, orders or names, or if it takes the name of a counter from its original.
func TestLabels(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.exec("CREATE TABLE first (id serial PRIMARY KEY, ref text, a int CONSTRAINT x CHECK (a > 0) CONSTRAINT y CHECK (a > 1))",
		"CREATE INDEX latest ON first (a DESC)", "CREATE UNIQUE INDEX once ON first (a NULLS FIRST)", "ALTER TABLE first RENAME TO t",
		"COMMENT ON TABLE t IS 'table'; COMMENT ON COLUMN t.a IS 'column'; COMMENT ON INDEX latest IS 'index'; COMMENT ON INDEX once IS 'key'",
		"INSERT INTO t (ref, a) VALUES ('former', 2)")
	n.backup(dir)
	before := now()
	n.exec("ALTER TABLE t DROP CONSTRAINT x; ALTER TABLE t RENAME CONSTRAINT y TO x; ALTER TABLE t RENAME ref TO kept; ALTER TABLE t ADD ref int",
		"INSERT INTO t (ref) VALUES (5)")
	n.backup(dir)
	const all = "SELECT statement FROM walle.definitions WHERE stream = 't' ORDER BY step"
	original := n.query(all)
	wantSays(t, original, "nextval('first_id_seq')", "first_pkey", "(a DESC)", "(a NULLS FIRST)", "'table'", "'column'", "'index'", "'key'")

	wantSays(t, n.restore(dir, "--stream", "t", "--as", "earlier", "--until", before), `"first_id_seq" is called "earlier_id_seq"`)
	n.want("SELECT ref FROM earlier", "former")
	n.want("SELECT conname FROM pg_constraint WHERE conrelid = 'earlier'::regclass AND contype = 'c' ORDER BY 1", "x, y")
	n.want("SELECT nextval('first_id_seq')", "3")

	n.exec("DROP TABLE t, earlier")
	n.restore(dir)
	n.want(all, original)
	n.want("SELECT coalesce(kept, '-'), coalesce(ref, 0) FROM t", "former 0, - 5")

	// The steps of an erasure.
	erase := []string{dir, "--stream", "t", "--erase-entry", "all", "--erase", "kept"}
	n.backup(dir)
	n.restore(append(erase, "--as", "t_new")...)
	n.exec("DROP STREAM t", "ALTER STREAM t_new RENAME TO t")
	n.restore(erase...)
	const labels = `SELECT relname, coalesce(obj_description(oid), '-') FROM pg_class WHERE relnamespace = 'public'::regnamespace ORDER BY 1`
	n.want(labels, "first_id_seq -, first_pkey -, latest index, once key, t table")
}

// TestLabelsBetweenBackups fails if a restore to a time gives a key or a counter a name that it never had, or brings back the
// comment of a dropped column.
func TestLabelsBetweenBackups(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.exec("CREATE TABLE first (id serial PRIMARY KEY, ref text, gone text)", "CREATE TABLE u (id serial UNIQUE NOT NULL)",
		"COMMENT ON COLUMN first.ref IS 'former'; COMMENT ON COLUMN first.gone IS 'former'")
	n.backup(dir)
	const all = "SELECT statement FROM walle.definitions ORDER BY step"
	definitions := map[string]string{now(): n.query(all)}
	n.exec("ALTER TABLE first DROP ref, DROP gone, ADD ref int", "ALTER TABLE first RENAME TO t", "ALTER TABLE u RENAME id TO number")
	definitions[now()] = n.query(all)
	n.backup(dir)
	for until, want := range definitions {
		n.exec("DROP TABLE IF EXISTS first, t, u")
		n.restore(dir, "--until", until)
		n.want(all, want)
	}
}
