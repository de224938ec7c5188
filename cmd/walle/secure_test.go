package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
)

// TestClientCertificate fails if a command that splits its hosts presents no certificate, or if a certificate for
// another server keeps out a client with the right password. walle lead stands for the Go client.
func TestClientCertificate(t *testing.T) {
	t.Parallel()
	ca, n := certstest.New(t), nodes(t, 1)[0]
	ca.Add(certs.Node, "n1")
	ca.Add(certs.User, "walle")
	n.wantServing(n.launch(t, append(n.alone(), "--certs", ca.Dir)...))
	launch(t, "sql", "--dsn", n.sql, "--certs", ca.Dir,
		"-c", "CREATE STREAM tasks", "-c", "CREATE USER app SUPERUSER PASSWORD 'secret'").wantExit(exitOK)

	with := func(crt, key string) string { return "&sslcert=" + crt + "&sslkey=" + key }
	hosts := n.sql + "," + strings.Replace(n.sql, "127.0.0.1", "localhost", 1)
	dsn := func(user string) string {
		return "postgres://" + user + "@" + hosts + "/walle?sslrootcert=" + filepath.Join(ca.Dir, certs.CAFile)
	}
	foreign := with(certstest.New(t).Add(certs.User, "app"))
	expired := with(ca.AddAt(certs.User, "app", time.Now().AddDate(-3, 0, 0)))
	for _, dsn := range []string{
		dsn("walle") + with(ca.Add(certs.User, "walle")),
		dsn("app:secret") + with(ca.Add(certs.User, "other")),
		dsn("app:secret") + foreign,
		dsn("app:secret") + expired + "&sslmode=verify-full",
	} {
		launch(t, "status", "--wait", "--dsn", dsn).wantExit(exitOK)
		launch(t, "lead", "--dsn", dsn, "tasks", "--", "true").wantExit(exitOK)
	}
	for dsn, says := range map[string]string{
		dsn("app") + foreign:       "certificate authentication failed",
		dsn("app:wrong") + foreign: "password authentication failed",
	} {
		launch(t, "status", "--dsn", dsn).wantExit(exitRefused, says)
		launch(t, "lead", "--dsn", dsn, "tasks", "--", "true").wantExit(75, says) // the stream was not claimed
	}
}
