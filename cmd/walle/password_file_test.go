package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/longtest"
)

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
}
