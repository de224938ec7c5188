package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// Retiring must remove the old CA and nothing else, and only when no certificate needs it.
func TestCertRetire_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	dir := certificatesFor(t, nodeArgs{name: "n1"})
	cert := func(args ...string) *process { return launch(t, append([]string{"cert", "--dir", dir}, args...)...) }
	wantCAs := func(want int) {
		t.Helper()
		text, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
		if got := strings.Count(string(text), "BEGIN CERTIFICATE"); err != nil || got != want {
			t.Fatalf("ca.crt has %d CAs, want %d: %v", got, want, err)
		}
	}
	cert("retire").wantExit(exitOK, "has no old CA")
	oldKey := filepath.Join(t.TempDir(), "ca.key")
	if err := os.Link(filepath.Join(dir, "ca.key"), oldKey); err != nil {
		t.Fatal(err)
	}
	cert("ca", "--renew").wantExit(exitOK, "walle cert retire")
	cert("retire", "--ca-key", oldKey).wantExit(exitRefused, "the other CA is newer")
	cert("retire").wantExit(exitRefused, "node.n1.crt, user.walle.crt, and nothing was changed")
	cert("ca", "--renew").wantExit(exitOK)
	cert("node", "n1", "--renew").wantExit(exitOK)
	cert("user", "walle", "--renew").wantExit(exitOK)
	ambiguous := cert("retire")
	ambiguous.wantExit(exitRefused, "name those to retire")
	cert("retire", "other").wantExit(exitRefused, `"other" is not an old CA`)
	wantCAs(3)
	name := regexp.MustCompile(`WALLE CA \w+`).FindString(ambiguous.out.String())
	cert("retire", name).wantExit(exitOK, name)
	wantCAs(2)
	cert("retire").wantExit(exitOK, "Removed")
	wantCAs(1)
	cert("user", "app").wantExit(exitOK) // the CA that is left has the key
}
