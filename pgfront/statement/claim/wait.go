package claim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// claimWait finds out what a CLAIM waits for, and tells the client in a NOTICE. There is no limit to the
// wait for a live writer, or for a majority that does not answer, and the client should know which it is. It stops the
// claim if the role may not append any more.
type claimWait struct {
	session *session.Session
	permit  access.Permit
	stop    context.CancelCauseFunc
	desc    state.Desc
	force   bool                                // the claim fences another writer
	own     atomic.Pointer[replication.ClaimID] // nil before the claim has begun
	since   time.Time
	won     atomic.Int64 // how long after since a majority has last promised it the stream; 0 before
	cancel  context.CancelFunc
	done    chan struct{}
	reason  string // read after done
	plain   string // a kind of wait that no restart has caused, so a standby need not ask again
}

// claimLook is how often a claimWait asks the replicas.
const claimLook = 2 * time.Second

func newClaimWait(s *session.Session, desc state.Desc, lease time.Duration, force bool, stop context.CancelCauseFunc) *claimWait {
	ctx, cancel := context.WithCancel(context.Background())
	w := &claimWait{session: s, permit: s.Access().PermitToClaim(&desc, lease), stop: stop, desc: desc, force: force,
		since: time.Now(), cancel: cancel, done: make(chan struct{})}
	quiet := !s.Settings().Wants("NOTICE")
	go w.run(ctx, quiet)
	return w
}

func (w *claimWait) begun(id replication.ClaimID) { w.own.Store(&id) }

func (w *claimWait) elected() { w.won.Store(int64(time.Since(w.since))) }

// untilElected returns for how long the claim has run before it was elected, or so far.
func (w *claimWait) untilElected() time.Duration {
	return cmp.Or(time.Duration(w.won.Load()), time.Since(w.since))
}

// end returns what was waited for at last, as the DETAIL of an error; "" if it was not for long.
func (w *claimWait) end() string {
	w.cancel()
	<-w.done
	return w.reason
}

func (w *claimWait) run(ctx context.Context, quiet bool) {
	defer close(w.done)
	tick := time.NewTicker(claimLook)
	defer tick.Stop()
	told := ""
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if err := w.permit.Check(); err != nil {
			w.stop(err)
			return
		}
		kind, reason := w.look(ctx)
		if ctx.Err() != nil {
			return
		}
		w.reason = strings.TrimSpace(fmt.Sprintf("The claim of %s \"%s\" was waiting for %s. %s",
			cluster.Noun(w.desc), w.desc.Name, kind, reason))
		if kind == told || quiet {
			continue
		}
		told = kind
		tellOfWait(w.session, w.desc, kind, reason)
	}
}

// look asks the members. kind changes when something else is waited for; reason
// is a sentence with the particulars.
func (w *claimWait) look(ctx context.Context) (kind, reason string) {
	view := w.session.Cluster()
	if now, ok := view.Catalog.Snapshot().StreamByID(w.desc.ID); ok {
		w.desc.Config = now.Config
	}
	replicas, err := view.Engine.Status.Replicas(ctx, w.desc.ID, w.desc.Config)
	if err != nil {
		return "a majority of its replicas", ""
	}
	replicas = slices.DeleteFunc(replicas, func(r status.Replica) bool { return !r.Hosted })
	if reached := len(replicas); reached < w.desc.Config.Quorum() {
		return "a majority of its replicas", fmt.Sprintf("%d of %s %s.", reached,
			plural.Count(len(w.desc.Config.Members), "member", "members"), plural.Form(reached, "answers", "answer"))
	}
	writer, written := view.Engine.Status.WriterOf(ctx, w.desc.ID, w.desc.Config, replicas)
	kind, reason = w.blocker(replicas, writer, written)
	if kind != w.plain {
		restart := view.RestartDetail(ctx, w.desc.ID, w.desc.Config.Nodes()...)
		if restart != "" {
			return kind, strings.TrimSpace(reason + " " + restart)
		}
		w.plain = kind
	}
	return kind, reason
}

// explainHeld adds to the error of NOWAIT that the lease runs because of a restart, if that is so. It asks only
// the replica on this node: NOWAIT must not wait for a member that hangs.
func (w *claimWait) explainHeld(ctx context.Context, err error) error {
	held, _ := errors.AsType[*engine.Error](err)
	explained := *held
	view := w.session.Cluster()
	self, _ := view.Catalog.Snapshot().Node(view.Node)
	explained.Detail = view.RestartDetail(ctx, w.desc.ID, self.ID)
	if explained.Detail != "" {
		explained.Hint = "Wait for the lease to end. FORCE has to wait for it too."
	}
	return &explained
}

// blocker says what holds up a claim that reaches a majority. Replicas that have promised the stream to the claim report
// its own reservation and lease, which are no reason to wait.
func (w *claimWait) blocker(replicas []status.Replica, writer status.Writer, written bool) (kind, reason string) {
	var own, others time.Duration
	won := false
	for _, r := range replicas {
		if id := w.own.Load(); id != nil && r.Status.Claim == *id {
			own = max(own, r.Status.Remaining)
			won = won || written && writer.Node == id.Node && writer.Term == r.Status.Promised
		} else {
			others = max(others, r.Status.Remaining)
		}
	}
	switch {
	case won:
		return "its replicas", "It has won the stream, but a majority has not stored that yet. Their disks may be slow or full."
	case written:
		return fmt.Sprintf("the lease of term %d", writer.Term), holder(w.session.Cluster().Catalog.Snapshot(), writer)
	case own > 0 && w.force:
		return "the lease of the writer that it has fenced", fmt.Sprintf("The lease runs for another %v.", own.Round(time.Millisecond))
	case others > 0:
		return "another claim", fmt.Sprintf("That claim has reserved the stream for another %v.", others.Round(time.Millisecond))
	case own > 0:
		return "its replicas", "They have promised it the stream, and wait for an earlier lease to expire, or for their disks."
	}
	return "its replicas", ""
}

// holder is a sentence about the writer of a stream.
func holder(known *state.Snapshot, w status.Writer) string {
	return fmt.Sprintf("It belongs to writer \"%s\" on node %s, and runs for another %v unless it is renewed.",
		quote.Line(w.Name), cluster.NodeName(known, w.Node), w.Remaining.Round(time.Millisecond))
}

// noticeLeaseWait tells the client if its claim has to wait because the stream was recovered.
func noticeLeaseWait(s *session.Session, desc state.Desc, mode engine.Mode) {
	left := s.Cluster().Catalog.LeaseWait(desc)
	if left > 0 && mode != engine.NoWait && s.Settings().Wants("NOTICE") {
		tellOfWait(s, desc, "the leases of its lost replicas", catalog.LeaseWaitDetail(left))
	}
}

// tellOfWait sends a NOTICE at once. Any goroutine may call it.
func tellOfWait(s *session.Session, desc state.Desc, what, detail string) {
	s.Out().Notify("NOTICE", &pgerror.Error{Code: pgerrcode.SuccessfulCompletion, Detail: detail,
		Message: fmt.Sprintf("claim of %s \"%s\" waits for %s", cluster.Noun(desc), desc.Name, what)})
}
