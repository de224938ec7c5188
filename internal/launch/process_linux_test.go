package launch_test

import (
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/prometheus/procfs"

	"github.com/walle-log/walle/internal/launch"
)

// TestFreeze fails if a process still runs after Freeze, or if Freeze waits for one that has ended.
func TestFreeze(t *testing.T) {
	p, err := launch.Start(exec.Command("sh", "-c", "while :; do :; done"), filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer p.Kill()
	proc, err := procfs.NewProc(p.PID())
	if err != nil {
		t.Fatal(err)
	}
	for range 100 {
		if err := p.Freeze(); err != nil {
			t.Fatal(err)
		}
		if stat, err := proc.Stat(); err != nil || stat.State != "T" {
			t.Fatalf("the state is %q: %v", stat.State, err)
		}
		if err := p.Signal(syscall.SIGCONT); err != nil {
			t.Fatal(err)
		}
	}
	p.Kill()
	if err := p.Freeze(); err != nil {
		t.Error(err)
	}
}
