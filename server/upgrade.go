package server

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/replication/grpcnet"
)

// There is no rolling upgrade from release 0.10 or earlier. An operator who tries one has to be stopped at the first
// node, while the old program can still open its directory. So a node asks the peers for their release as long as its
// directory has a format below state.VersionOldest. A start that passes this check raises the format (see
// addressBook.open). Later starts do not ask, or an old node that was started by mistake would keep the others down.
// The network refuses such a node.

// checkBeforeConversion does the check of checkFirstStart early, if openStore is about to convert the data directory.
func (s *server) checkBeforeConversion(ctx context.Context) error {
	if !datadir.NeedsConversion(s.cfg.Data) {
		return nil
	}
	st, err := store.Open(store.Config{Dir: s.cfg.Data, ReadOnly: true})
	if err != nil {
		return err
	}
	defer st.Close() // the store was only read, so the error does not matter
	return s.checkPeerReleases(ctx, st)
}

// checkFirstStart returns an error if the directory is still usable by a release that is too old, and a peer runs such a
// release.
func (s *server) checkFirstStart(ctx context.Context) error {
	if s.store.Format() >= int(state.VersionOldest) {
		return nil
	}
	return s.checkPeerReleases(ctx, s.store)
}

func (s *server) checkPeerReleases(ctx context.Context, st *store.Store) error {
	id := st.Identity()
	f := &formation{self: id.NodeID, name: id.Name, version: s.cfg.Version, cluster: s.cfg.Cluster, join: s.cfg.Join, log: s.log}
	if err := f.restore(st); err != nil || !id.Formed() { // a new node checks the nodes that it meets
		return err
	}
	book := &addressBook{store: st, formation: f}
	peers, err := book.load()
	if err != nil || len(peers) == 0 {
		return err
	}
	// Open a separate network that only dials. The node's real network announces a new incarnation, and a start that
	// is refused must not do that.
	book.net, err = grpcnet.Listen(grpcnet.Config{
		Self: grpcnet.Peer{ID: id.NodeID, Name: id.Name}, Version: s.cfg.Version, Logger: s.log,
		Certificates: s.certificates(), AcceptInsecure: s.cfg.AcceptInsecure,
	}, "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer book.net.Close()
	for _, r := range book.greet(ctx, peers, slices.Concat(peers.addrs(), f.seeds())) {
		if r.answer.Cluster == id.Cluster {
			err = cmp.Or(err, checkRelease(r.answer))
		}
	}
	if err != nil {
		return fmt.Errorf("%w. The old program can still open this data directory", err)
	}
	return ctx.Err() // if ctx has ended, the peers may not have been asked
}

// checkRelease returns an error if h is from a node that is too old.
func checkRelease(h grpcnet.Hello) error {
	if !grpcnet.IsTooOld(h.Version) {
		return nil
	}
	return fmt.Errorf("node %s runs release %s, and there is no rolling upgrade from 0.10 or earlier. "+
		"Stop all nodes that run it, and then start them with the new program: see docs/operations/upgrade.md", h.Node.Name, h.Version)
}
