package checks

import (
	"strings"
	"testing"
)

// gates lists the calls that delete a copy of a stream, and the only files that may make them.
var gates = map[string]string{
	"node.Delete(":  "engine/gate.go",
	"drop: dropped": "replication/node/delete.go",
	"storage.Drop(": "replication/node/disk.go",
	"Storage.Drop(": "engine/grace/keeper.go", // it passes on the call of disk.go
	"store.Drop(":   "",
}

// TestOneGate fails where the product deletes a copy of a stream without passing engine/gate.go, which checks the reason.
func TestOneGate(t *testing.T) {
	seen := make(map[string]bool)
	textFiles(t, func(name, text string) {
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") || layer(name) < 0 || strings.Contains(name, "sim/") || strings.Contains(name, "storetest/") {
			return
		}
		for call, gate := range gates {
			if strings.Contains(text, call) {
				seen[call] = true
				if name != gate {
					t.Errorf("%s has %q: copies are deleted in engine/gate.go only", name, call)
				}
			}
		}
	})
	for call, gate := range gates {
		if gate != "" && !seen[call] {
			t.Errorf("%s does not have %q any more: bring this test up to date", gate, call)
		}
	}
}
