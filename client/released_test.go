package client_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/walle-log/walle/client"
)

// TestBesideReleasedInstances_Slow fails if an instance of the last release cannot start from an import or a replaced
// snapshot, or cannot take turns with a partition.
func TestBesideReleasedInstances_Slow(t *testing.T) {
	source := os.Getenv("WALLE_RELEASED_SOURCE")
	if source == "" {
		t.Skip("WALLE_RELEASED_SOURCE does not name a checkout of the last release")
	}
	service, program := newFixture(t), filepath.Join(t.TempDir(), "released")
	f := service.part(0)
	main, err := filepath.Abs("testdata/released.go")
	f.ok(err)
	if out, err := exec.Command("go", "build", "-C", source, "-o", program, main).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	_, err = f.client().Import(f.ctx, f.stream, writing("old", nil), client.Options{Create: true})
	f.ok(err)
	anna := service.join("anna", 1, long)
	a := anna.replicas[0]
	takeTurn := func(want string) {
		t.Helper()
		var out strings.Builder
		released := exec.CommandContext(f.ctx, program, cluster.URL(), f.stream)
		released.Stdout, released.Stderr = &out, t.Output()
		f.ok(released.Start())
		f.awaitStandbys(1)
		f.propose(a, "a")
		f.ok(a.Resign(f.ctx))
		if err := released.Wait(); err != nil || out.String() != want {
			t.Fatalf("the released instance has %q (%v), want %q", &out, err, want)
		}
		f.awaitLead(a)
		f.wantState(a, anna.texts[0], want)
	}
	f.awaitLead(a)
	takeTurn("oldaR")
	f.exec("TRIM STREAM %s BEFORE now()")
	f.awaitSnapshot()
	takeTurn("oldaRaR")
	ben := service.join("ben", 1, long)
	f.wantState(ben.replicas[0], ben.texts[0], "oldaRaR")
}
