package recovery_test

import (
	"context"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// The lost replicas may have granted a lease of which the survivor has never heard. No claim may succeed while
// it can run: not one that was waiting already, not after the stream's lease was shortened, and not on a node that
// has restarted. The new members get their copies meanwhile.
func TestLeaseWaitAfterRecovery(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 5, 5, 1)
		claim := func(ctx context.Context, node int, name string, mode engine.Mode) error {
			_, _, err := f.Catalogs[node].Statements.Claim(ctx, state.Ref{Name: name}, mode, func(ctx context.Context, d state.Desc, elected func()) (*engine.Claim, error) {
				return f.Nodes[node].Engine.Claim(ctx, engine.ClaimRequest{Stream: d.ID, Config: d.Config, Mode: mode, Lease: time.Second, Elected: elected})
			})
			return err
		}
		f.Await("the newest version", func() bool { return f.Catalogs[3].Snapshot().ClusterVersion() == state.VersionNewest })
		short := state.LeaseMin
		for name, lease := range map[string]time.Duration{"long": time.Hour, "short": short} {
			d, _, err := f.Catalogs[3].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: name, Members: []string{"n1", "n2", "n3"}, Options: state.Options{Lease: lease}})
			if err != nil {
				t.Fatal(err)
			}
			f.Agree()
			f.Append(3, d, "a")
			f.AwaitCopied(d.ID, d.Config, 1)
		}
		if _, err := f.Catalogs[3].Statements.AlterStream(f.Ctx, catalog.AlterRequest{Name: "long", Options: state.Options{Lease: short}}); err != nil {
			t.Fatal(err)
		}
		f.Kill(1)
		f.Kill(2)
		waiting, giveUp := context.WithCancel(f.Ctx)
		defer giveUp()
		waited := make(chan error, 1)
		go func() { waited <- claim(waiting, 3, "long", engine.Force) }()
		stream := func(name string) state.Desc { d, _ := f.Catalogs[3].Snapshot().Stream(name); return d }
		for _, name := range []string{"long", "short"} {
			if _, err := f.Catalogs[3].Statements.RecoverStream(f.Ctx, stream(name), []replication.NodeID{f.Nodes[0].Peer.ID}); err != nil {
				t.Fatal(err)
			}
		}

		if err := claim(f.Ctx, 3, "short", engine.Wait); err != nil {
			t.Fatal(err)
		}
		f.Await("the end of the short lease wait", func() bool { return !stream("short").LeaseWait })
		f.Await("new copies", func() bool { d := stream("long"); return d.Config.Old == nil && d.Recovery.TargetReplicas == 0 })
		f.Close(4)
		f.Open(4)
		f.Agree()
		if err := claim(f.Ctx, 4, "long", engine.NoWait); engine.KindOf(err) != engine.KindHeld {
			t.Errorf("a claim after a restart: %v", err)
		}
		giveUp()
		if err := <-waited; engine.KindOf(err) != engine.KindCancelled {
			t.Errorf("the claim that was waiting: %v", err)
		}
	})
}
