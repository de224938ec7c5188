package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/verify"
	"github.com/walle-log/walle/tools/longtest"
)

// trio starts three nodes, and returns a session and the address of the cluster.
func trio(t *testing.T, flags ...string) (list []nodeArgs, running []*process, conn *pgx.Conn, dsn string) {
	t.Helper()
	list = nodes(t, 3)
	var hosts []string
	for _, n := range list {
		running = append(running, n.launch(t, append(flags, "--cluster", clusterFlag(list))...))
		hosts = append(hosts, n.sql)
	}
	for i, n := range list {
		n.wantServing(running[i])
	}
	return list, running, list[2].dial(t), "postgres://app@" + strings.Join(hosts, ",") + "/walle"
}

// contents returns all that is stored of the entries of a stream.
func contents(t *testing.T, conn *pgx.Conn, stream string) []string {
	t.Helper()
	rows, _ := conn.Query(t.Context(), "SELECT entry_id, term, appended_at, ends_group, chain, md5(data) FROM walle.backup("+nameLiteral(stream)+")")
	list, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (string, error) {
		values, err := row.Values()
		if values[0] == int64(0) || values[5] == nil {
			values[1] = nil // the greatest term rises with claims
		}
		return fmt.Sprint(values...), err
	})
	if err != nil {
		t.Fatal(stream, err)
	}
	return list
}

func nameLiteral(stream string) string {
	return "'" + strings.ReplaceAll(pgx.Identifier{stream}.Sanitize(), "'", "''") + "'"
}

const oddName = `../up/%2f "it''s" ` + "\u202eü\n"

// TestBackup_Slow fails if a restored stream differs in an entry, its options, or its replicas; if a second
// backup writes what the first one has; or if bad input changes anything.
func TestBackup_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	_, _, from, source := trio(t, "--region", "eu")
	names := []string{oddName, "trimmed", "emptied", "empty", "large"}
	for _, name := range names {
		execute(t, from, "CREATE STREAM "+pgx.Identifier{name}.Sanitize()+" WITH (lease = '3s', retention = '900d')")
	}
	odd := pgx.Identifier{oddName}.Sanitize()
	const rows = " SELECT convert_to('row ' || n, 'UTF8') FROM generate_series(1, 1000) n"
	execute(t, from, "CLAIM STREAM "+odd, "INSERT INTO "+odd+" (data)"+rows, "RELEASE STREAM "+odd, "CLAIM STREAM "+odd,
		"INSERT INTO "+odd+" (data) VALUES ('after 1000')",
		"CLAIM STREAM trimmed", "INSERT INTO trimmed (data)"+rows, "INSERT INTO trimmed (data)"+rows, "TRIM STREAM trimmed TO 1500",
		"CLAIM STREAM emptied", "INSERT INTO emptied (data) VALUES ('')", "TRIM STREAM emptied TO 2",
		"CLAIM STREAM large", "INSERT INTO large (data) SELECT convert_to(repeat('x', 15000000), 'UTF8')")

	execute(t, from, "ALTER STREAM empty SET (regions = '{eu}')")

	place := filepath.Join(t.TempDir(), "place")
	backup := func(says string, more ...string) {
		t.Helper()
		launch(t, append([]string{"backup", "--dsn", source, place}, more...)...).wantExit(exitOK, says)
	}
	launch(t, "restore", "--dsn", source, t.TempDir()).wantExit(exitRefused, "there is no complete backup")
	backup("5 streams are in " + place + "; 1503 entries were new")
	backup("; 0 entries were new")
	execute(t, from, "INSERT INTO "+odd+" (data) VALUES ('b'), ('c')")
	backup("; 2 entries were new")

	_, _, to, target := trio(t)
	restore := []string{"restore", "--dsn", target, place}
	launch(t, restore...).wantExit(exitOK, "no node is in region eu", "5 streams are restored")
	launch(t, restore...).wantExit(exitOK, "is there already", "0 streams are restored", "5 had been restored before")
	const options = "SELECT string_agg(concat_ws(' ', name, replicas, lease_ms, retention_ms, first_entry_id, tail_entry_id), ', ' ORDER BY name) FROM walle.streams"
	var was, is string
	if err := from.QueryRow(t.Context(), options).Scan(&was); err != nil {
		t.Fatal(err)
	}
	if err := to.QueryRow(t.Context(), options).Scan(&is); err != nil || is != was {
		t.Errorf("streams\n%s\nare restored as\n%s\n%v", was, is, err)
	}
	for _, name := range names {
		if got, want := contents(t, to, name), contents(t, from, name); !slices.Equal(got, want) {
			t.Errorf("stream %q has %d rows, want %d equal ones", name, len(got), len(want))
		}
	}
	launch(t, "restore", "--dsn", source, place, "--stream", "empty", "--as", "again").wantExit(exitOK, "1 stream is restored")
	var regions string
	if err := from.QueryRow(t.Context(), "SELECT regions::text FROM walle.streams WHERE name = 'again'").Scan(&regions); err != nil || regions != "{eu}" {
		t.Errorf("the stream of region eu is restored in %s, %v", regions, err)
	}
	execute(t, from, "DROP STREAM again")
	var term int64
	execute(t, to, "CLAIM STREAM "+odd, "INSERT INTO "+odd+" (data) VALUES ('new')")
	if err := to.QueryRow(t.Context(), "SELECT term FROM "+odd+" WHERE entry_id = 1004").Scan(&term); err != nil || term <= 2 {
		t.Errorf("the next entry has term %d, %v", term, err)
	}

	one := append(restore, "--stream", oddName, "--as")
	launch(t, append(one, "early", "--until", "1000")...).wantExit(exitOK, "1 stream is restored")
	if got, want := contents(t, to, "early"), contents(t, from, oddName)[:1001]; !slices.Equal(got, want) {
		t.Errorf("%d rows up to entry 1000", len(got))
	}
	// The last two entries are a group.
	launch(t, append(one, "group", "--until", "1002")...).wantExit(exitOK, `stream "group" ends with entry 1001`)
	if got := contents(t, to, "group"); len(got) != 1002 {
		t.Errorf("%d rows up to half a group", len(got))
	}
	launch(t, "verify", "--backup", place).wantExit(exitOK, "verified 5 streams, 1505 entries")

	for _, c := range []struct {
		says string
		args []string
	}{
		{"it exists in the cluster, with other entries", []string{"--stream", "trimmed", "--as", "large"}},
		{"ends with entry 1003", []string{"--stream", oddName, "--as", "x", "--until", "1004"}},
		{"begins with entry 1500", []string{"--stream", "trimmed", "--as", "x", "--until", "1499"}},
		{"is before its creation", []string{"--stream", oddName, "--as", "x", "--until", "2020-01-01 00:00+00"}},
		{"is after the backup", []string{"--until", "2999-01-01 00:00Z"}},
		{"the first entry of a stream is 1", []string{"--stream", "trimmed", "--until", "0"}},
		{"no time with its zone", []string{"--until", "yesterday"}},
		{"no stream \"x\"", []string{"--stream", "x"}},
		{"--as needs one --stream", []string{"--as", "x"}},
		{"at most 63 bytes", []string{"--stream", "trimmed", "--as", strings.Repeat("x", 64)}},
	} {
		launch(t, append(restore, c.args...)...).wantExit(exitRefused, c.says)
	}
	launch(t, "backup", "--dsn", target, place).wantExit(exitRefused, "the backup of another cluster")
	launch(t, "backup", "--dsn", source, "ftp://x").wantExit(exitRefused, "ftp:// is not supported")

	// What was dropped is in the backup until it is pruned.
	execute(t, from, "DROP STREAM large", "TRIM STREAM trimmed TO 2001", "ALTER STREAM empty RENAME TO renamed")
	backup("; 0 entries were new")
	launch(t, append(restore, "--stream", "renamed")...).wantExit(exitOK)
	launch(t, append(restore, "--stream", "large", "--as", "dropped")...).wantExit(exitOK)
	backup("4 streams are in", "--prune", "--keep=0")
	if files, _ := filepath.Glob(filepath.Join(place, "streams", "*", "*")); len(files) != 2 {
		t.Errorf("after --prune there are %q", files)
	}

	files, _ := filepath.Glob(filepath.Join(place, "streams", "*", "*-0000000000000001001-*"))
	if len(files) != 1 {
		t.Fatalf("files of the first stream: %q", files)
	}
	data, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	data[len(data)/2] ^= 1
	if err := os.WriteFile(files[0], data, 0o600); err != nil {
		t.Fatal(err)
	}
	launch(t, append(one, "bad")...).wantExit(exitRefused, `stream "bad": `, filepath.Base(files[0])+" is damaged at entry ")
	launch(t, "verify", "--backup", place).wantExit(verify.ExitDamaged, "entries 1 to 1001", filepath.Base(files[0]))
	launch(t, "verify", "--backup", t.TempDir()).wantExit(verify.ExitUnverified, "there is no complete backup")
	var streams int
	if err := to.QueryRow(t.Context(), "SELECT count(*) FROM walle.streams WHERE name IN ('bad', 'x')").Scan(&streams); err != nil || streams > 0 {
		t.Errorf("%d streams are half-made, %v", streams, err)
	}
}

// TestBackupGoesOn_Slow fails if a backup or a restore that was killed, or whose node was, leaves half a stream,
// or cannot be continued.
func TestBackupGoesOn_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	_, _, from, source := trio(t)
	const streams = 12
	for i := range streams {
		s := fmt.Sprint("s", i)
		execute(t, from, "CREATE STREAM "+s, "CLAIM STREAM "+s,
			"INSERT INTO "+s+" (data) SELECT convert_to(repeat(md5(n::text), 30), 'UTF8') FROM generate_series(1, 6000) n")
	}
	place := filepath.Join(t.TempDir(), "place")
	files := func() int {
		list, _ := filepath.Glob(filepath.Join(place, "streams", "*", "*.zst"))
		return len(list)
	}
	backup := []string{"backup", "--dsn", source, place}
	p := launch(t, backup...)
	p.until("wrote", func() bool { return files() > 0 })
	p.kill()
	list, running, to, target := trio(t)
	restore := []string{"restore", "--dsn", target, place}
	if _, err := os.Stat(filepath.Join(place, "backup.json")); err != nil {
		launch(t, restore...).wantExit(exitRefused, "there is no complete backup")
	}
	launch(t, backup...).wantExit(exitOK, "12 streams are in")
	if n := files(); n != streams {
		t.Errorf("there are %d files", n)
	}

	// restored counts the streams in the new cluster, which must be whole.
	restored := func() (n int) {
		t.Helper()
		var broken int
		if err := to.QueryRow(t.Context(), "SELECT count(*), count(*) FILTER (WHERE tail_entry_id <> 6000) FROM walle.streams").Scan(&n, &broken); err != nil || broken > 0 {
			t.Fatalf("%d of %d streams are half-made, %v", broken, n, err)
		}
		return n
	}
	p = launch(t, restore...)
	p.until("restored", func() bool { return restored() > 0 })
	p.kill()
	before := restored()
	p = launch(t, restore...)
	p.until("restored", func() bool { return restored() > before })
	running[0].kill()
	p.wantExit(exitRefused)
	restored()
	list[0].wantServing(list[0].launch(t))
	launch(t, restore...).wantExit(exitOK, " had been restored before")
	for i := range streams {
		s := fmt.Sprint("s", i)
		if got, want := contents(t, to, s), contents(t, from, s); !slices.Equal(got, want) {
			t.Errorf("stream %s has %d rows, want %d equal ones", s, len(got), len(want))
		}
	}
}
