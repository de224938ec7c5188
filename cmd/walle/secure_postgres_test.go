package main

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// postgresUses are the commandUses that need PostgreSQL.
var postgresUses = []commandUse{
	{line: "outbox --drain outbox @s", setup: after(mayAppend), run: runOutbox},
	{line: "postgres shop", setup: after(mayCreate, "GRANT pg_read_all_stats TO @r"), run: runPostgres},
}

// postgresSteps are what runPostgres does with its two servers, a and b. They share its role.
var postgresSteps = []commandUse{
	{line: "postgres list shop", says: "primary"},
	{line: "postgres backup shop", says: "Took a base backup"},
	{line: "postgres backups shop", says: "RESTORES"},
	{line: "postgres pause shop", says: "paused"},
	{line: "postgres resume shop", says: "enabled"},
	{line: "postgres restart --name b shop", says: "b has restarted as standby"},
	{line: "postgres switch --to b shop", says: "b is the primary"},
	{line: "postgres restore --data copy --superuser postgres shop", says: "Restored the database"},
	{line: "postgres resolve --use stream --data copy --superuser postgres shop", says: "Moved the directory"},
}

// openRig returns a directory in which PostgreSQL, and this program as walle postgres, can run.
func (t *trial) openRig() *pgrig.Rig {
	dir, err := os.MkdirTemp("", "secure")
	t.must(err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	rig, err := pgrig.Open(dir, os.Args[0])
	installed.Need(t, err)
	return rig
}

func runOutbox(t *trial, args []string) {
	server, err := t.openRig().Init(t.Context(), "shop", holdPorts(t.T, 1).Addr(0), "fsync=off")
	t.must(err)
	t.must(server.Start(t.Context()))
	defer func() { t.must(server.Stop()) }()
	conn, err := pgx.Connect(t.Context(), server.DSN())
	t.must(err)
	defer conn.Close(t.Context())
	execute(t.T, conn, "CREATE TABLE outbox (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, n int)",
		"INSERT INTO outbox (n) VALUES (74)")
	t.sql("DROP STREAM @s CASCADE", "CREATE STREAM @s (n int)", mayAppend)
	t.launch(append(args, "--move-existing", "--from", server.DSN())).wantExit(exitOK)
	t.sql("SELECT string_agg(n::text, ' ') FROM @s")
	if t.value != "74" {
		t.Errorf("the stream has %q", t.value)
	}
}

func runPostgres(t *trial, _ []string) {
	rig, ports := t.openRig(), holdPorts(t.T, 2)
	login := t.login(rig.Dir, rig.WriteFile)
	command := func(args ...string) *exec.Cmd {
		cmd := rig.Command(t.Context(), rig.Walle, slices.Concat(args, login)...)
		cmd.Env = append(cmd.Env, asProgram+"=1")
		return cmd
	}
	serve := func(i int, name, state string) *process {
		p := launchCommand(t.T, command(rig.Supervisor(login[1], "shop", name, ports.Addr(i))...))
		p.until("was "+state, func() bool {
			time.Sleep(200 * time.Millisecond)                      // each look starts a process
			list, _ := command("postgres", "list", "shop").Output() // it fails until the streams exist
			return regexp.MustCompile(`(?m)^` + name + ` .* ` + state).Match(list)
		})
		return p
	}
	a := serve(0, "a", "primary")
	// The first start has created the streams. From now on, the role has only what the manual names for the others.
	t.sql("CREATE ROLE servers ROLE @r", "GRANT SELECT, INSERT, TRUNCATE ON shop, shop_backups, shop_servers TO servers",
		"REASSIGN OWNED BY @r TO walle", "REVOKE CREATE ON SCHEMA public FROM @r")
	b := serve(1, "b", "standby .* yes") // which means ready
	for _, step := range postgresSteps {
		launchCommand(t.T, command(strings.Fields(step.line)...)).wantExit(exitOK, step.says)
	}
	a.terminate()
	b.terminate()
}
