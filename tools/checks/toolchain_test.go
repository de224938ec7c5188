package checks

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/walle-log/walle/sqltests/installed"
)

// fakeGo is a go of version $VERSION. Like the real one, it obeys a version in GOTOOLCHAIN.
const fakeGo = `#!/bin/sh
case $GOTOOLCHAIN in go*) VERSION=$GOTOOLCHAIN ;; esac
case $* in
"env GOVERSION") echo "$VERSION" ;;
"env GOTOOLCHAIN") echo "$GOTOOLCHAIN" ;;
"env CC") echo sh ;;
"env CGO_ENABLED") echo 1 ;;
install*) echo "built with $VERSION" ;;
esac
`

// With a Go that cannot compile Pebble, make install must choose another one, or name it before it compiles anything.
func TestToolchain(t *testing.T) {
	installed.Program(t, "make")
	bin := t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "go"), []byte(fakeGo), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ version, toolchain, want string }{
		{"go1.27.0", "auto", "built with go1.27.0"},
		{"go1.27.3 X:nodwarf5", "local", "built with go1.27.3"},
		{"go1.28rc1", "auto", "built with go1.27."},
		{"go1.30.1", "auto", "built with go1.27."},
		{"go1.28.0", "local", "set GOTOOLCHAIN=go1.27."},
	} {
		cmd := exec.Command("make", "-s", "-C", root, "install")
		cmd.Env = []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "VERSION=" + c.version, "GOTOOLCHAIN=" + c.toolchain}
		out, err := cmd.CombinedOutput()
		if !strings.Contains(string(out), c.want) || (err == nil) != strings.HasPrefix(c.want, "built") {
			t.Errorf("%s with GOTOOLCHAIN=%s: %s(%v), want %q", c.version, c.toolchain, out, err, c.want)
		}
	}
}
