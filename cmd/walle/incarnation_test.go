package main

import (
	"os"
	"regexp"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// A copy of a node must be kept out, beside the original and in its place, until the operator accepts the
// loss. The original must not be affected, nor refused after a kill.
func TestCopiedNode_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list := nodes(t, 3)
	n1, n2, clone := list[0], list[1], list[2]
	cluster := []string{"--cluster", clusterFlag(list[:2])}
	witness, original := n1.launch(t, cluster...), n2.launch(t, cluster...)
	n2.wantReady(original)
	original.kill()
	clone.name = n2.name
	snapshot := clone
	snapshot.data += "-snapshot"
	for _, dir := range []string{clone.data, snapshot.data} {
		if err := os.CopyFS(dir, os.DirFS(n2.data)); err != nil {
			t.Fatal(err)
		}
	}
	original = n2.launch(t)
	n2.wantReady(original)
	clone.launch(t).wantExit(exitRefused, "node n1 refuses this node", "empty --data")
	n2.wantReady(original)

	original.kill()
	witness.terminate()
	clone.launch(t, "--accept-rollback", "true").wantExit(exitRefused, "node n1 refuses this node") // no node is left to tell
	witness = n1.launch(t)
	n1.wantServing(witness)
	refused := snapshot.launch(t)
	refused.wantExit(exitRefused, "restored to an earlier state", "DROP NODE n2 FORCE")
	token := regexp.MustCompile(`--accept-rollback (\w+)`).FindStringSubmatch(refused.out.String())[1]
	accepted := snapshot.launch(t, "--accept-rollback", token)
	snapshot.wantReady(accepted)
	accepted.kill()
	n2.launch(t).wantExit(exitRefused, "node n1 refuses this node")
}
