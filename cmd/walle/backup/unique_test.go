package backup

import "testing"

// TestRestoreUnique fails if a restored stream has lost the constraint on its key, also at a time between two backups.
func TestRestoreUnique(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.exec("CREATE STREAM p (k text PRIMARY KEY) WITH (writers = 'any')", "INSERT INTO p VALUES ('a')")
	n.backup(dir)
	n.exec("INSERT INTO p VALUES ('b')")
	between := now()
	n.exec("ALTER STREAM p ADD COLUMN note text")
	n.backup(dir)
	n.restore(dir, "--stream", "p", "--as", "last")
	n.restore(dir, "--stream", "p", "--as", "earlier", "--until", between)
	for _, name := range []string{"last", "earlier"} {
		n.exec("INSERT INTO " + name + " VALUES ('a'), ('b'), ('c') ON CONFLICT DO NOTHING")
		n.want("SELECT string_agg(k, ' ' ORDER BY entry_id) FROM "+name, "a b c")
		n.want("SELECT key_constraint FROM walle.streams WHERE name = '"+name+"'", "PRIMARY KEY")
	}
}
