package session

import (
	"context"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/lifecycle"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/slots"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/tempfile"
)

// These methods give statements access to the parts of a session. The comments on the type Session say who may use each
// part, and when.

func (s *Session) Node() *Node                 { return s.node }
func (s *Session) Cluster() *cluster.View      { return s.node.cluster }
func (s *Session) PID() int32                  { return s.pid }
func (s *Session) Database() string            { return s.database }
func (s *Session) Audit() *AuditTrail          { return &s.audit }
func (s *Session) Current() context.Context    { return s.current }
func (s *Session) Settings() *settings.Session { return &s.settings }
func (s *Session) Access() *access.Session     { return &s.access }
func (s *Session) Codec() *query.Codec         { return s.codec }
func (s *Session) View() *QuerySession         { return s.view }
func (s *Session) Counters() *Counters         { return &s.view.Counters }
func (s *Session) ToldVersions() *ToldVersions { return &s.toldVersions }
func (s *Session) Account() *memory.Account    { return s.account }
func (s *Session) Temp() *tempfile.Space       { return s.temp }
func (s *Session) Lender() engine.Lender       { return &s.pages }
func (s *Session) Reserved() *Reservation      { return &s.reserved }
func (s *Session) Tx() *Transaction            { return &s.tx }
func (s *Session) Reads() *reading.Reader      { return &s.reads }
func (s *Session) Pipeline() *Pipeline         { return &s.pipeline }
func (s *Session) Claims() *Claims             { return &s.claims }
func (s *Session) Shared() *SharedStreams      { return &s.shared }
func (s *Session) Channels() *Channels         { return &s.channels }
func (s *Session) Slots() *slots.Manager       { return &s.slots }
func (s *Session) SlotChanges() int            { return s.slotChanges }

// The following parts also have methods that only the protocol may call, so statements get them through narrower
// interfaces. Driver has methods with the same names that return the concrete types.

func (s *Session) Out() StatementOutput      { return &s.out }
func (s *Session) Life() StatementLife       { return &s.life }
func (s *Session) Batch() StatementBatch     { return &s.batch }
func (s *Session) Meter() StatementMeter     { return &s.meter }
func (s *Session) Unlimited() StatementWaits { return &s.unlimited }
func (s *Session) Protocol() Running         { return s.protocol }

// StatementOutput is what a statement may do with the Output. A statement can add no message other than a notice, and
// cannot remove any message.
type StatementOutput interface {
	Notice(severity string, e *pgerror.Error)
	Notify(severity string, e *pgerror.Error)
	Flush()
	BeginReply()
	MustHaveNoGaps() error
	AwaitAppends(context.Context) error
}

// StatementLife is what a statement may do with the lifecycle.Lifecycle. The interface has no methods that begin or end
// a statement.
type StatementLife interface {
	Running() context.Context
	Await() (end func())
	Turns() *turn.Taker
	Seen() lifecycle.Status
}

// StatementBatch is what a statement may know of its Batch.
type StatementBatch interface {
	Following() []sql.Statement
	IsAtLastOfQuery() bool
}

// StatementMeter is what a statement may add to its own measurements in the Meter.
type StatementMeter interface {
	AddRows(int64)
	AddIdle(time.Duration)
	CountGroup(*Group)
	WaitFor(wait func())
}

// StatementWaits is what a statement may use of the UnlimitedWaits.
type StatementWaits interface {
	Over() context.Context
	Uninterrupted(context.Context) (context.Context, context.CancelFunc)
}

// IsGoPackage reports whether the client seems to be package client.
func (s *Session) IsGoPackage() bool { return s.goPackage }

// Admin returns the session as package admin sees it.
func (s *Session) Admin() admin.Session { return adminSession{s} }
