package main

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/longtest"
)

// Without certificates the password of --password-file must be asked for, and an operator who has lost it, or has
// locked walle out, must get back in.
func TestResetPassword_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n, file := nodes(t, 1)[0], filepath.Join(t.TempDir(), "password")
	start := func(password string, flags ...string) *process {
		t.Helper()
		if err := os.WriteFile(file, []byte(password), 0o600); err != nil {
			t.Fatal(err)
		}
		p := n.launch(t, append(n.alone(), append(flags, "--password-file", file)...)...)
		n.wantServing(p)
		return p
	}
	sql := func(login, statement string) *process {
		return launch(t, "sql", "--dsn", login+"@"+n.sql, "-c", statement)
	}
	n.launch(t, append(n.alone(), "--reset-password")...).wantExit(exitRefused, "needs --password-file")
	p := start("lost")
	sql("walle:wrong", "SELECT 1").wantExit(exitNoConnection, "28P01")
	sql("app:lost", "SELECT 1").wantExit(exitNoConnection, `role "app" does not exist`, "PGUSER=walle")
	sql("walle:lost", "ALTER ROLE walle NOLOGIN VALID UNTIL '2000-01-01'").wantExit(exitOK)
	p.terminate()
	p = start("new", "--reset-password")
	sql("walle:lost", "SELECT 1").wantExit(exitNoConnection, "28P01")
	sql("walle:new", "SELECT current_user").wantExit(exitOK, "walle")
	p.terminate()
}

// An operator who has lost the password and the majority must get at a node's data, without opening the node to other names.
func TestAdmitLocalWalle_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list, running, conn, _ := trio(t)
	n := list[2]
	for _, statement := range []string{
		"CREATE TABLE kept (note text)", "INSERT INTO kept VALUES ('rescued')", "CREATE USER report", "ALTER ROLE walle PASSWORD 'lost'",
		"SET read_consistency = 'local'",
	} {
		if _, err := conn.Exec(t.Context(), statement); err != nil {
			t.Fatal(err)
		}
	}
	sql := func(user, statement string) *process {
		return launch(t, "sql", "--dsn", "postgres://"+user+"@"+n.sql+"/walle?read_consistency=local", "-c", statement)
	}
	running[2].until("stored the row", func() bool {
		var note string
		return conn.QueryRow(t.Context(), "SELECT note FROM kept").Scan(&note) == nil
	})
	for _, p := range slices.Backward(running) {
		p.terminate()
	}
	p := n.launch(t, "--admit-local-walle")
	n.wantServing(p)
	sql("walle", "SELECT note FROM kept").wantExit(exitOK, "rescued")
	sql("walle", "SELECT problem FROM walle.health").wantExit(exitOK, "no_majority", "admits_local_walle")
	sql("report", "SELECT 1").wantExit(exitNoConnection, `role "report" has no password`, "ALTER ROLE report PASSWORD")
	sql("nobody", "SELECT 1").wantExit(exitNoConnection, `role "nobody" does not exist`)
	p.terminate()
}

// The first password must be there as soon as a node serves, and later starts must not bring it back.
func TestPasswordFile_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	dir := certificatesFor(t, n)
	file := filepath.Join(t.TempDir(), "password")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	connect := func(password string) error {
		conn, err := pgx.Connect(t.Context(), "postgres://walle:"+password+"@"+n.sql+"/walle?sslmode=verify-full&sslrootcert="+filepath.Join(dir, "ca.crt"))
		if err == nil {
			conn.Close(t.Context())
		}
		return err
	}
	start := append(n.alone(), "--certs", dir, "--password-file", file)
	n.launch(t, start...).wantExit(exitRefused, "--password-file", "no such file")
	write("a\nb")
	n.launch(t, start...).wantExit(exitRefused, "more than one line")
	for _, password := range []string{"first-secret", "second-secret"} {
		write(password + "\r\n")
		p := n.launch(t, start...)
		n.wantServing(p)
		if err := connect("first-secret"); err != nil {
			t.Error(err)
		}
		var refused *pgconn.PgError
		if err := connect("second-secret"); !errors.As(err, &refused) || refused.Code != "28P01" {
			t.Errorf("with the wrong password: %v", err)
		}
		p.terminate()
		if strings.Contains(p.out.String(), password) || strings.Contains(p.out.String(), "SCRAM-SHA-256$") {
			t.Errorf("the log has the password: %s", p.out.String())
		}
	}

	p := n.launch(t, start...)
	n.wantServing(p)
	launch(t, "sql", "--dsn", "walle:first-secret@"+n.sql, "-c", "ALTER ROLE walle PASSWORD NULL").wantExit(exitOK)
	p.terminate()
	p = n.launch(t, start...)
	n.wantServing(p)
	p.until("ignored the file", func() bool { return strings.Contains(p.out.String(), "--password-file is ignored") })
	if connect("second-secret") == nil {
		t.Error("a start has given walle a password after its own was removed")
	}
	p.terminate()
}
