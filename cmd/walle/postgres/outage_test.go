//go:build linux

package postgres_test

import (
	"errors"
	"syscall"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// The loss of any one node must not depose the primary. Without a majority, the servers must answer reads, but show no
// commit that a failover could undo unless they are told to.
func TestNodeLoss_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t).withOwnCluster(3)
	nodes := d.cluster.Nodes
	a := d.primary("--lease=25s")
	since := a.sql(started)
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		for _, n := range nodes {
			d.must(n.Signal(signal))
			a.sql("UPDATE t SET n = 1")
			n.Kill()
			d.must(errors.Join(n.Start(), awaitNode(n)))
		}
	}
	a.shows(started, since)

	b := d.standby("b", "--priority=0")
	withoutMajority := func(check func()) {
		nodes[1].Kill()
		nodes[2].Kill()
		check()
		d.must(errors.Join(nodes[1].Start(), nodes[2].Start()))
	}
	withoutMajority(func() {
		b.shows(values, "1")
		b.stop()
		b.start("--priority=0").is("/replica?stale").shows(values, "1")
		a.is("/replica?stale").shows(values, "1")
	})
	a.is("/primary").crashAhead(2)
	withoutMajority(func() {
		a.start().awaitLog("unless you pass --show-unconfirmed")
		a.stop()
		a.start("--show-unconfirmed").is("/replica?stale").shows(values, "1,2")
		b.shows(values, "1")
	})
	a.is("/primary").sql("INSERT INTO t VALUES (3)")
	b.shows(values, "1,2,3")
	a.hasAside(0)
}

// A standby that is promoted by hand must be stopped even while WALLE is away, before it has commits for a rewind to undo.
func TestPromotionDuringOutage_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t).withOwnCluster(1)
	a := d.primary()
	a.stop()
	a.start("--priority=0").is("/replica")
	d.cluster.Nodes[0].Kill()
	a.exports(`role{role="unreachable".* 1`)
	a.sql("SELECT pg_promote(wait => false)")
	a.awaitLog("promoted by hand")
}
