package main

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/tools/longtest"
)

// A recovery is rehearsed on an old snapshot of one node, whose timer for backups runs. Its prunes must leave the only
// copy of the later entries, until the operator gives them up.
func TestPruneAfterRecover_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list, running, conn, dsn := trio(t)
	dir, clone := t.TempDir(), list[0]
	clone.data = t.TempDir()
	fill(t, conn, "users", 10)
	contents(t, list[0].dial(t), "users") // the node has heard of the stream
	running[0].terminate()
	if err := os.CopyFS(clone.data, os.DirFS(list[0].data)); err != nil {
		t.Fatal(err)
	}
	fill(t, conn, "orders", 100)
	want := contents(t, conn, "orders")
	launch(t, "backup", "--dsn", dsn, "--prune", "--keep=0", dir).wantExit(exitOK)
	running[1].kill()
	running[2].kill()

	launch(t, "recover", "--data", clone.data, "--lost", "n2,n3", "--yes").wantExit(exitOK)
	clone.wantServing(clone.launch(t))
	for conn = clone.dial(t); ; { // until the stream has gathered
		if _, err := conn.Exec(t.Context(), "SELECT count(*) FROM users"); client.Code(err) != cannotConnectNow {
			break
		}
	}
	prune := func(more ...string) *process {
		return launch(t, append([]string{"backup", "--dsn", clone.dsn(), "--prune", "--keep=0", dir}, more...)...)
	}
	prune().wantExit(exitOK, "precedes a recovery", "pruned 0 earlier backups and 0 files")
	second := prune()
	second.wantExit(exitOK, "precedes a recovery", "pruned 0 earlier backups and 0 files")

	token := regexp.MustCompile(`--accept-rollback (\S+)`).FindStringSubmatch(second.out.String())[1]
	launch(t, "restore", "--dsn", clone.dsn(), "--stream", "orders", "--until", token, dir).wantExit(exitOK)
	if got := contents(t, conn, "orders"); !slices.Equal(got, want) {
		t.Fatalf("the restored stream has %q, want %q", got, want)
	}
	prune("--accept-rollback", token).wantExit(exitOK, "pruned 3 earlier backups")
}
