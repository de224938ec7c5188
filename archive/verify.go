package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

const (
	// verifyTimeout limits how long a node that reads an object back may go without progress.
	verifyTimeout = time.Minute
	// verifyPollEvery is how often that node is asked whether it makes progress.
	verifyPollEvery = verifyTimeout / 4
)

// verifyRequest is the request of verifyCall and verifyingCall.
type verifyRequest struct {
	Location state.LocationID
	Stream   replication.StreamID
	Object   string
	Caller   replication.NodeID // two members may upload the same object
}

// verdict is the answer of the calls that only succeed or fail. An empty answer must not be mistaken for a success.
type verdict struct {
	OK      bool
	Problem string
}

func verdictOf(err error) verdict {
	if err != nil {
		return verdict{Problem: err.Error()}
	}
	return verdict{OK: true}
}

func (v verdict) err() error {
	if v.OK {
		return nil
	}
	return errors.New(v.Problem)
}

// Verify has another node read an object back (A2). That also shows that the nodes see the same store.
func (s *Service) Verify(ctx context.Context, st *Stream, n object.Name) error {
	snapshot := s.cfg.Catalog.Snapshot()
	failed := errors.New("no other node is connected that could read the object back")
	for _, id := range s.verifiers(snapshot, st.Config) {
		err := s.verifyOn(ctx, id, verifyRequest{st.Location.ID, st.ID, n.String(), s.cfg.Self})
		if err == nil {
			return nil
		}
		node, _ := snapshot.NodeByID(id)
		failed = fmt.Errorf("node %s cannot read back what this node has written: %w", node.Name, err)
	}
	return failed
}

// verifyOn has one node read an object back, and waits for as long as that node makes progress. A call reports
// nothing before it returns, so a second call polls for progress.
func (s *Service) verifyOn(ctx context.Context, node replication.NodeID, req verifyRequest) error {
	var polling sync.WaitGroup
	defer polling.Wait()
	ctx, cancel := progress.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	polling.Go(func() {
		for node != s.cfg.Self && backoff.Sleep(ctx, verifyPollEvery) {
			if advances, _ := verifyingCall.Call(ctx, s.cfg.Peers, node, req); advances {
				progress.Report(ctx)
			}
		}
	})
	return ask(ctx, s, node, verifyCall, s.serveVerify, req)
}

// serveVerifying answers verifyingCall.
func (s *Service) serveVerifying(_ context.Context, req verifyRequest) (advances bool) {
	advanced, ok := s.verifying.Load(req)
	return ok && advanced.(*atomic.Bool).Swap(false)
}

// verifiers lists the connected nodes that may verify an object. The candidates are the other members of the
// stream. If the stream has no other member, they are the other nodes of the cluster. Only in a cluster of one node does
// this node verify its own objects. The result is empty if no candidate is connected.
func (s *Service) verifiers(snapshot *state.Snapshot, config replication.Configuration) []replication.NodeID {
	self := []replication.NodeID{s.cfg.Self}
	for _, nodes := range [][]replication.NodeID{config.Nodes(), snapshot.Remaining()} {
		if others := state.Except(nodes, self); len(others) > 0 {
			return s.connected(others)
		}
	}
	return self
}

// connected returns those of the given nodes that are connected, beginning with a random node.
func (s *Service) connected(nodes []replication.NodeID) []replication.NodeID {
	turn := s.cfg.Random() % uint64(max(1, len(nodes)))
	return slices.DeleteFunc(slices.Concat(nodes[turn:], nodes[:turn]), func(n replication.NodeID) bool { return !s.cfg.Alive(n) })
}

// ask calls method on a node. If the node is this one, ask calls the local function that is passed as the parameter
// here. The caller sets the timeout.
func ask[Request any](
	ctx context.Context, s *Service, node replication.NodeID, method rpc.Method[Request, verdict],
	here func(context.Context, Request) verdict, req Request,
) error {
	if node == s.cfg.Self {
		return here(ctx, req).err()
	}
	v, err := method.Call(ctx, s.cfg.Peers, node, req)
	return cmp.Or(err, v.err())
}

func (s *Service) serveVerify(ctx context.Context, req verifyRequest) verdict {
	advanced := new(atomic.Bool)
	s.verifying.Store(req, advanced)
	defer s.verifying.CompareAndDelete(req, advanced)
	return verdictOf(s.verifyHere(progress.WithObserver(ctx, func() { advanced.Store(true) }), req))
}

func (s *Service) verifyHere(ctx context.Context, req verifyRequest) error {
	snapshot, err := s.cfg.Catalog.Refresh(ctx)
	if err != nil {
		return err
	}
	n, valid := object.ParseName(req.Object)
	at, located := snapshot.Archive().Location(req.Location)
	d, named := snapshot.StreamByID(req.Stream)
	if !valid || !located || !snapshot.Has(req.Stream) {
		return errors.New("the stream or the location does not exist any more")
	}
	root, err := s.Root(ctx, at)
	if err != nil {
		return err
	}
	if err := root.Folder(req.Stream).ReadBack(ctx, n); err != nil {
		return err
	}
	if !named { // an Import: there is no replica to compare with, and the chain in the name is that of the source
		return nil
	}
	if n.Last <= d.Extent().Last.ID { // a copy of an archived object: its name was compared when it was new
		return nil
	}
	return s.compareChain(ctx, d, n)
}

// compareChain returns an error unless object n ends with a committed entry of stream d. Equal chains prove that
// all earlier entries match too.
func (s *Service) compareChain(ctx context.Context, d state.Desc, n object.Name) error {
	scan, err := s.cfg.Engine.Read(ctx, engine.ReadRequest{Stream: d.ID, Config: d.Config, From: n.Last, To: n.Last, Follow: true})
	if err != nil {
		return err
	}
	defer scan.Close()
	if !scan.Next(ctx) || scan.Entry().Chain != n.Chain {
		return cmp.Or(scan.Err(), fmt.Errorf("entry %d of the object is not that of the stream", n.Last))
	}
	return nil
}

// ReadBack implements engine.Archive.
func (s *Service) ReadBack(ctx context.Context, id replication.StreamID, first, last replication.EntryID, own replication.Position) error {
	if s.cfg.Catalog.Snapshot().Archive().Newest == 0 {
		return nil
	}
	snapshot, err := s.cfg.Catalog.Refresh(ctx)
	if err != nil {
		return err
	}
	d, _ := snapshot.StreamByID(id)
	want := object.Span{First: max(first, d.Extent().First), Last: min(last, d.Extent().Last.ID)}
	if want.First > want.Last {
		return nil
	}
	st, err := s.Stream(ctx, snapshot, d)
	if err != nil {
		return err
	}
	return st.Folder.whileMounted(ctx, func() error { return s.readSpan(ctx, st, want, own) })
}

// readSpan reads the objects that hold the entries in want. It also checks that the archived entry own.ID has the
// chain own.Chain.
func (s *Service) readSpan(ctx context.Context, st *Stream, want object.Span, own replication.Position) error {
	m, _, err := s.Relist(ctx, st, want)
	if err != nil {
		return err
	}
	if err := st.CheckHoles(m, want); err != nil {
		return err
	}
	for _, n := range m.Within(want) {
		agrees := true
		compare := func(entries []replication.Entry) bool {
			agrees = !slices.ContainsFunc(entries, func(e replication.Entry) bool { return e.ID == own.ID && e.Chain != own.Chain })
			return agrees
		}
		err := st.Folder.OrRemainder(ctx, n, want.First, func(n object.Name) error {
			return st.Folder.Scan(ctx, n, replication.Position{}, compare)
		})
		if err := st.Unexpected(err); err != nil {
			return err
		}
		if !agrees {
			return st.Folder.Foreign(n)
		}
	}
	return nil
}
