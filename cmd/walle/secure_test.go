package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/tools/longtest"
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

// TestReplacedCA_Slow fails if a running command still trusts only the CA with which it has started. walle work stands
// for the Go client.
func TestReplacedCA_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n, dir := nodes(t, 1)[0], filepath.Join(t.TempDir(), "certs")
	startWithNewCA := func() *process {
		ca := certstest.New(t)
		ca.Add(certs.Node, "n1")
		ca.Add(certs.User, "walle")
		if err := errors.Join(os.RemoveAll(dir), os.Symlink(ca.Dir, dir)); err != nil {
			t.Fatal(err)
		}
		node := n.launch(t, append(n.alone(), "--certs", dir)...)
		n.wantServing(node)
		return node
	}
	run := func(name string, args ...string) *process {
		return launch(t, append([]string{name, "--dsn", n.sql, "--certs", dir}, args...)...)
	}
	node := startWithNewCA()
	run("sql", "-c", "CREATE TABLE jobs (what text)").wantExit(exitOK)
	commands := []*process{run("tail", "-f", "--all", "jobs"), run("work", "--create-on", "jobs", "crew", "--", "cat")}
	deliver := func(job string) {
		run("sql", "-c", "INSERT INTO jobs VALUES ('"+job+"')").wantExit(exitOK)
		for _, p := range commands {
			p.until("printed "+job, func() bool { return strings.Contains(p.out.String(), job) })
		}
	}
	deliver("before")
	node.terminate()
	startWithNewCA()
	deliver("afterwards")
}
