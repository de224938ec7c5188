package disasters

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig"
)

// lateEntries are acknowledged after the copy outside the region has got its last one.
const lateEntries = 100

var twoRegions = []rig.Slot{
	{Location: rig.Location{Region: "eu", Zone: "eu-a", Host: "eu1"}},
	{Location: rig.Location{Region: "eu", Zone: "eu-b", Host: "eu2"}},
	{Location: rig.Location{Region: "us", Zone: "us-a", Host: "us1"}},
}

// The region with the majority is lost amid appends. Only entries on their way to the far replica may be lost.
func TestReplica_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDrill(t, twoRegions)
	arrived := d.acknowledged + 1000
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for d.append(1) == nil {
		}
	}()
	d.awaitFarReplica(arrived)
	d.destroy(d.cluster.Nodes[:2]...)
	<-stopped

	d.recoverFarNode()
	d.resume(arrived, d.acknowledged+1) // the append in flight may have arrived too
	d.wantObjects("billing clerk orders")
}

// Appends do not wait for the far replica. All that it has missed is lost, and nothing else.
func TestLaggingReplica_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDrill(t, twoRegions)
	arrived := d.acknowledged
	d.awaitFarReplica(arrived)
	start, err := d.cluster.Nodes[2].Stop()
	d.must(err)
	d.must(d.append(lateEntries))
	d.destroy(d.cluster.Nodes[:2]...)

	d.recoverFarNode()
	start()
	d.resume(arrived, arrived)
	d.wantObjects("billing clerk orders")
}

// awaitFarReplica waits until the far node has all entries up to last.
func (d *drill) awaitFarReplica(last int64) {
	far := d.cluster.Nodes[2]
	d.must(d.site.Await(d.ctx, far.URL(), rig.Exec("SET read_consistency = 'local'"),
		rig.Holds(fmt.Sprintf("SELECT count(*) = 1 FROM orders WHERE entry_id = %d", last))))
	d.must(far.Await(d.ctx, func(ctx context.Context) error { return far.Check(ctx, "/readyz?caught_up") }))
}

// recoverFarNode follows docs/operations/recovery.md.
func (d *drill) recoverFarNode() {
	far := d.cluster.Nodes[2]
	start, err := far.Stop()
	d.must(err)
	_, err = d.site.Clients.Run(exec.CommandContext(d.ctx, d.program, "recover", "--data", far.Disk.Data(), "--lost", "n1,n2", "--yes"))
	d.must(err)
	start()
}

// All nodes are lost. A backup has everything from before its run, and nothing from after it.
func TestBackup_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDrill(t, nil)
	place, saved := d.site.Path("backup"), d.acknowledged
	d.walle("backup", place)
	d.must(d.append(lateEntries))
	d.do(rig.Exec("CREATE STREAM later"))
	d.destroy(d.cluster.Nodes...)

	d.startCluster("new-", nil)
	d.walle("restore", place)
	d.resume(saved, saved)
	d.wantObjects("billing clerk orders")
}

// All nodes are lost. An archive has the entries that it lists, but no roles, consumers or other streams.
func TestArchive_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDrill(t, nil)
	place, archived := d.setArchive("archive"), d.acknowledged
	d.do(rig.Exec("CREATE STREAM unarchived", "ALTER STREAM orders SET (local_retention = '1s')"))
	d.awaitArchived(place, archived)
	d.do(rig.Exec("ALTER STREAM orders SET (local_retention = '1h')")) // so the disaster comes before the next upload
	d.must(d.append(lateEntries))
	d.destroy(d.cluster.Nodes...)

	d.startCluster("new-", nil)
	d.setArchive("new-archive")
	d.walle("restore", "--no-roles", place)
	d.resume(archived, archived)
	d.wantObjects("orders")
}

// awaitArchived waits until a restore would find all entries up to last.
func (d *drill) awaitArchived(place string, last int64) {
	d.must(rig.Retry(d.ctx, rig.Patience, func(ctx context.Context) error {
		list, err := d.cluster.Walle(ctx, "restore", place, "--list", "--json")
		if err == nil && !strings.Contains(list, fmt.Sprintf("[[1,%d]]", last)) {
			return fmt.Errorf("the archive has only %s", list)
		}
		return err
	}))
}
