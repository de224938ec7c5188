package main

import (
	"path/filepath"
	"regexp"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// A node must join only under a free name, and only one cluster. The flags of the first start must
// work for later ones.
func TestJoin_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list, other := nodes(t, 3), nodes(t, 1)[0]
	n1, n2 := list[0], list[1]
	first, foreign := n1.launch(t, n1.alone()...), other.launch(t, other.alone()...)
	n1.wantServing(first)
	other.wantServing(foreign)

	launch(t, "start", "--data", filepath.Join(t.TempDir(), "d"), "--sql", n2.sql, "--peer", n2.peer, "--join", n1.peer).wantExit(exitRefused, "give --node")
	n2.launch(t, "--join", n2.peer).wantExit(exitRefused, "the node itself")
	taken := list[2]
	taken.name = "n1"
	taken.launch(t, "--join", n1.peer).wantExit(exitRefused, "has a node n1", "runs at "+n1.peer)

	p := n2.launch(t, "--join", n1.peer)
	n2.wantServing(p)
	p.terminate()
	n2.launch(t, "--join", other.peer).wantExit(exitRefused, "belongs to the cluster of n1", other.peer)
	p = n2.launch(t, "--join", other.peer+","+n1.peer) // as if a stale name led to the other cluster
	n2.wantServing(p)
	p.terminate()
}

// A node that has founded its cluster alone and lost its disk must not found a second one with the same flags, even if
// the others are down at its next start.
func TestSoleFounderLosesDisk_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list := nodes(t, 2)
	n1, n2 := list[0], list[1]
	founder := n1.launch(t, n1.alone()...)
	joined := n2.launch(t, "--join", n1.peer)
	n2.wantReady(joined)
	founder.kill()

	n1.data += "-empty"
	cluster := []string{"--cluster", clusterFlag(list[:1])}
	n1.launch(t, cluster...).wantExit(exitRefused, "expects node n1", "DROP NODE n1 FORCE", "--join "+n2.peer)
	joined.terminate()
	refused := n1.launch(t, cluster...)
	refused.wantExit(exitRefused, "expects node n1")
	token := regexp.MustCompile(`--accept-rollback (\w+)`).FindStringSubmatch(refused.out.String())[1]
	n1.wantServing(n1.launch(t, append(n1.alone(), "--accept-rollback", token)...))
}
