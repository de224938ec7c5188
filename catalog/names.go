package catalog

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// Names looks up names for the statements that use a stream or a consumer without changing the catalog, and makes
// sure that the result is up to date. For most names that takes a refresh of the catalog. An independent stream must
// keep working while the catalog is unreachable, so for such a stream Names asks the stream's own members instead. It
// is safe for concurrent use.
type Names struct{ catalog *Catalog }

const (
	// membersFirst is how long a look-up waits for the stream's members before it asks the catalog as well. The
	// members may be far away or cut off, while the catalog is not.
	membersFirst = 250 * time.Millisecond
	// logsAtOnce is how many logs one look-up asks about at a time.
	logsAtOnce = 64
)

var errUnconfirmed = errors.New("no majority of the members confirms this node's catalog")

// Find finds a stream or a consumer in the snapshot that Confirm returns.
func (n Names) Find(ctx context.Context, name state.Ref) (d state.Desc, ok bool, err error) {
	s, err := n.Confirm(ctx, name)
	if err != nil {
		return state.Desc{}, false, name.Named(err)
	}
	d, ok = s.Find(name)
	return d, ok, nil
}

// Stream is like Find, for the name of a stream.
func (n Names) Stream(ctx context.Context, name string) (d state.Desc, ok bool, err error) {
	return n.Find(ctx, state.Ref{Name: name})
}

// Confirm returns a snapshot that is up to date for the given names: it includes every change of those names, and of
// their definitions, that succeeded on any node before the call. Unlike the result of Catalog.Refresh, the snapshot
// may be old in all other respects, including the members of roles.
func (n Names) Confirm(ctx context.Context, names ...state.Ref) (*state.Snapshot, error) {
	return n.confirm(ctx, func(s *state.Snapshot) ([]state.Desc, bool) { return s.Witnesses(names...) })
}

// ConfirmLog is like Confirm, but takes the id of a stream or a consumer.
func (n Names) ConfirmLog(ctx context.Context, log replication.StreamID) (*state.Snapshot, error) {
	return n.confirm(ctx, func(s *state.Snapshot) ([]state.Desc, bool) {
		d, _ := s.StreamByID(log) // a missing log has an empty name, for which Witnesses finds no members to ask
		return s.Witnesses(d.Ref())
	})
}

// confirmation is the answer of either the members or the catalog.
type confirmation struct {
	snapshot *state.Snapshot
	err      error
}

func (n Names) confirm(ctx context.Context, witnesses func(*state.Snapshot) ([]state.Desc, bool)) (*state.Snapshot, error) {
	known, reliable := n.reliableSnapshot()
	logs, independent := witnesses(known)
	if !reliable || !independent {
		return n.catalog.Refresh(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan confirmation, 2)
	go func() { answers <- confirmation{known, n.askMembers(ctx, known, logs)} }()
	select {
	case members := <-answers:
		if members.err != nil {
			fresh, err := n.catalog.Refresh(ctx)
			return fresh, withoutMembers(err)
		}
		return known, nil
	case <-time.After(membersFirst):
	}
	go func() {
		fresh, err := n.catalog.Refresh(ctx)
		answers <- confirmation{fresh, err}
	}()
	var failed error // the catalog's error, which is the one to report
	for range 2 {
		switch answer := <-answers; answer.err {
		case nil:
			return answer.snapshot, nil
		case errUnconfirmed:
		default:
			failed = answer.err
		}
	}
	return nil, withoutMembers(failed)
}

// withoutMembers adds a detail to an error of the catalog, saying that the stream's members were also asked without
// success. It returns nil if err is nil.
func withoutMembers(err error) error {
	failed, ok := errors.AsType[*engine.Error](err)
	if !ok || failed.Kind != engine.KindNoQuorum {
		return err
	}
	told := *failed
	told.Detail = "The stream is independent, but too few of its members answer, or they know a change that this node has missed."
	told.Hint = "Connect to another of its members. walle.replicas shows which of them answer."
	return &told
}

// reliableSnapshot returns this node's snapshot, and whether the node may answer from it without asking the catalog.
// The node must not do so before it has caught up: the snapshot may lack a change that the node confirmed before its
// restart, or include one that is never committed. Nor may it once it has heard of a recovery of the catalog that the
// snapshot lacks.
func (n Names) reliableSnapshot() (*state.Snapshot, bool) {
	select {
	case <-n.catalog.caughtUp:
		s := n.catalog.Snapshot()
		return s, s.System().Recovered >= n.catalog.cfg.Engine.Recovered(replication.SystemStream)
	default:
		return n.catalog.Snapshot(), false
	}
}

// unchangedCall asks a member of an independent stream or consumer whether the caller's catalog is up to date for
// that log, as far as the member knows.
var unchangedCall = rpc.Declare[unchangedRequest, bool]("catalog/unchanged", codeUnchangedRequest, rpc.Flag)

// unchangedRequest is what the caller's catalog says about a log.
type unchangedRequest struct {
	Lineage state.Lineage
	Version replication.EntryID
	Log     replication.StreamID
	Config  replication.ConfigNumber
	Access  *uint64 // see accessDigest; nil before Version14, because older nodes refuse it
}

func codeUnchangedRequest(c *rpc.Coder, r *unchangedRequest) {
	rpc.Word(c, &r.Lineage)
	rpc.Word(c, &r.Version)
	rpc.Word(c, &r.Log)
	rpc.Word(c, &r.Config)
	rpc.Optional(rpc.Word[uint64])(c, &r.Access)
}

// askMembers returns errUnconfirmed unless a majority of each log's members confirms that it knows no later change of
// that log than s does.
func (n Names) askMembers(ctx context.Context, s *state.Snapshot, logs []state.Desc) error {
	asking, ctx := errgroup.WithContext(ctx)
	asking.SetLimit(logsAtOnce)
	for _, d := range logs {
		asking.Go(func() error {
			request := unchangedRequest{Lineage: s.Lineage(), Version: s.Version(), Log: d.ID, Config: d.Config.Number}
			if s.ClusterVersion() >= state.Version14 {
				request.Access = new(accessDigest(d))
			}
			q := question[unchangedRequest]{unchangedCall, request, n.isUnchanged}
			if !q.ask(ctx, &n.catalog.cfg, d.Config.Nodes(), d.Config.Majority) {
				return errUnconfirmed
			}
			return nil
		})
	}
	return asking.Wait()
}

// isUnchanged answers unchangedCall. The answer is no if this node knows a newer configuration of the log than the
// caller does. Otherwise:
//
//  1. The stream moves from A, B and C to D, E and F. A node that is cut off from the catalog misses that.
//  2. The stream is renamed, which waits only for D, E and F.
//  3. A and B have not heard of the rename, and confirm the old name to that node.
//
// No move ends before a majority of the old members has promised a term in a newer configuration. The engine is told
// of that configuration before the replica can promise, and the snapshot may show it only later.
func (n Names) isUnchanged(_ context.Context, req unchangedRequest) bool {
	lineage, version, log := req.Lineage, req.Version, req.Log
	moved := n.catalog.cfg.Engine.Moved(log) > req.Config
	s, reliable := n.reliableSnapshot()
	if d, _ := s.StreamByID(log); req.Access != nil && s.Version() > version && accessDigest(d) != *req.Access {
		return false // otherwise a node that missed a REVOKE would begin a new claim with the old grants
	}
	return reliable && s.Lineage() == lineage && !moved && !s.ChangedSince(log, version)
}

// accessDigest returns a hash of the owner and the grants of a log.
func accessDigest(d state.Desc) uint64 {
	h := fnv.New64a()
	fmt.Fprint(h, d.Access)
	return h.Sum64()
}
