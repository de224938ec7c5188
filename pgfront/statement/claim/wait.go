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

// claimWait finds out what a CLAIM is waiting for, and tells the client in a NOTICE. A claim can wait indefinitely
// for a live writer or for an unreachable majority, and the client should know which of the two it is. claimWait also
// stops the claim if the role loses the right to append.
type claimWait struct {
	session *session.Session
	permit  access.Permit
	stop    context.CancelCauseFunc
	desc    state.Desc
	force   bool                                // the claim fences another writer
	own     atomic.Pointer[replication.ClaimID] // nil before the claim has begun
	since   time.Time
	won     atomic.Int64 // when a majority last promised the stream to the claim, relative to since; 0 until then
	cancel  context.CancelFunc
	done    chan struct{}
	reason  string // read it only after done is closed
	// The last kind of wait that was found not to be caused by a restart, so that a standby need not ask about it
	// again.
	plain string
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

// untilElected returns how long the claim ran until it was elected, or how long it has run so far.
func (w *claimWait) untilElected() time.Duration {
	return cmp.Or(time.Duration(w.won.Load()), time.Since(w.since))
}

// end stops the reporting. It returns the last reason for the wait, for use as an error's DETAIL, or "" if the wait
// was short.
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

// look asks the members what the claim is waiting for. The result kind names the cause, and stays the same as long as
// the cause does. The result reason is a sentence with the details.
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

// explainHeld extends the error of CLAIM … NOWAIT if the lease is in force only because of a restart. It asks just
// this node's replica, because NOWAIT must not wait for a member that hangs.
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

// blocker returns what delays a claim that can reach a majority. It ignores the claim's own reservation and lease,
// which replicas report once they have promised the stream to the claim.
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

// holder returns a sentence that describes the stream's current writer and its lease.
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
