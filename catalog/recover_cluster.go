package catalog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// If a majority of the nodes with the catalog is lost for good, no change can be made, not even the one that would
// replace those nodes. So an operator runs "walle recover" on a stopped node, to declare that this node's copy of the
// catalog is the valid one. The command leaves a record on the node's disk. At its next start, the node is the only
// member of the system stream, and its first change tells the other nodes of the recovery.

// metaLoss names the record that "walle recover" leaves on disk. It holds a loss as JSON, and is emptied once the
// catalog has the recovery.
const metaLoss = "recovery"

type loss struct {
	Request  state.RequestID // identifies the change, so that it is applied only once
	System   replication.ConfigNumber
	Lost     []replication.NodeID
	Joined   []state.Node
	Archives []state.Location `json:",omitempty"`
}

// Disk is the data directory of a stopped node.
type Disk interface {
	Meta
	node.Storage
}

// Recover records in a data directory that its node, self, is to continue without the lost nodes. The lost nodes must
// never run again, and no node may be running on the directory. s is the catalog that the directory holds. The
// parameter joined lists the remaining nodes that s does not know. The parameter archives lists the locations to which
// the archive has moved since s.
func Recover(
	s *state.Snapshot, disk Disk, self replication.NodeID, lost []replication.NodeID, joined []state.Node, random uint64, archives ...state.Location,
) error {
	l := loss{state.RequestID(random), s.System().Number + state.RecoveryGap, lost, joined, archives}
	if err := prepareSystem(s, disk, self, l.alone(self)); err != nil {
		return err
	}
	if err := cutDoubtful(disk); err != nil {
		return err
	}
	text, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return disk.SetMeta(metaLoss, text)
}

// alone returns the configuration in which node self is the only member of the system stream.
func (l loss) alone(self replication.NodeID) replication.Configuration {
	return replication.Configuration{Number: l.System, Members: []replication.NodeID{self}, Recovered: l.System}
}

// lossAt returns the record that "walle recover" has left on a node's disk. l.System is 0 if there is none.
func lossAt(meta Meta) (l loss, err error) {
	text, ok, err := meta.Meta(metaLoss)
	if err == nil && ok && len(text) > 0 {
		err = json.Unmarshal(text, &l)
	}
	if err != nil {
		return l, fmt.Errorf("read the record of the recovery: %w", err)
	}
	return l, nil
}

// tellLoss writes the recovery that is recorded on this node's disk into the catalog, unless the catalog already has
// it. No other change may be made before that, because ids could be issued twice.
func (u *updater) tellLoss(ctx context.Context) error {
	if u.lost.System <= u.fold.Now().System().Number {
		return nil
	}
	if c := u.catalog; c.recoveredElsewhere(ctx, u.lost.System-state.RecoveryGap) {
		if err := c.cfg.Meta.SetMeta(metaLoss, nil); err != nil {
			return err
		}
		c.cfg.OnFatal(&RefusedError{"The cluster goes on with the catalog of another node, which was recovered before. Start this node again: it follows that one."})
		<-ctx.Done()
		return ctx.Err()
	}
	body := state.EncodeRecovery(u.lost.Request, &state.ClusterRecovered{
		Survivor: u.catalog.cfg.Self.ID, System: u.lost.System, Lost: u.lost.Lost, ComparesCopies: true, Joined: u.lost.Joined, Archives: u.lost.Archives,
	})
	for attempt := newAttempt(u.lost.Request); ; attempt.delay.Wait(ctx) {
		// The last writer may still run, and renew its lease here, although it can commit nothing.
		u.catalog.writer.setRoute(route{})
		_ = u.catalog.claimSystem(ctx, engine.Force) // submit detects whether the claim has succeeded
		if err := u.catalog.submit(ctx, body); err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// recoveredElsewhere reports whether the cluster has already been recovered from another node's copy of the catalog. A
// second recovery would split it into two clusters. The parameter known is the last configuration of the system stream
// in this node's copy.
func (c *Catalog) recoveredElsewhere(ctx context.Context, known replication.ConfigNumber) bool {
	for _, n := range c.others() {
		call, cancel := context.WithTimeout(ctx, directTimeout)
		info, err := systemCall.Call(call, c.cfg.Peers, n, rpc.None{})
		cancel()
		if err == nil && info.Config.Recovered > known && info.Recovery.Voids(c.cfg.Self.ID) {
			return true
		}
	}
	return false
}

// diverged reports whether the fold includes changes that a recovery has removed from the system stream. This node may
// have read them from a node that is now lost.
func (u *updater) diverged(ctx context.Context, point replication.EntryID) (bool, error) {
	f, e := u.fold, u.catalog.cfg.Engine
	if f.Position().Chain == 0 || point < f.Now().Version() {
		return point < f.Now().Version(), nil
	}
	scan, err := e.Read(ctx, engine.ReadRequest{
		Stream: replication.SystemStream, Config: u.catalog.system, From: f.Now().Version(), To: f.Now().Version(), NoData: true})
	if trimmed := new(engine.Error); errors.As(err, &trimmed) && trimmed.First == f.Now().Version()+1 { // the log began anew: see prepareSystem
		base, err := e.Beginning(ctx, replication.SystemStream, u.catalog.system)
		return err == nil && base.Chain != f.Position().Chain, err
	}
	if err != nil { // if the entry was trimmed, the node continues from another saved catalog
		return false, err
	}
	defer scan.Close()
	if !scan.Next(ctx) {
		return false, scan.Err()
	}
	return scan.Entry().Chain != f.Position().Chain, nil
}
