package pgfront

import (
	"context"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/slots"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/tempfile"
)

// The parts of a session, as statements and the protocol reach them. The type session says who may use each, and when.

func (s *session) Node() *sharedNode           { return s.node }
func (s *session) Config() *nodeConfig         { return &s.node.cfg }
func (s *session) Cluster() *cluster.View      { return s.node.cluster }
func (s *session) Conn() *socket.Conn          { return s.conn }
func (s *session) PID() int32                  { return s.pid }
func (s *session) Database() string            { return s.database }
func (s *session) Audit() *auditTrail          { return &s.audit }
func (s *session) Reader() *wire.Reader        { return s.reader }
func (s *session) Out() *output                { return &s.out }
func (s *session) Broken() error               { return s.broken }
func (s *session) Life() *lifecycle            { return &s.life }
func (s *session) Current() context.Context    { return s.current }
func (s *session) Unlimited() *unlimitedWaits  { return &s.unlimited }
func (s *session) Meter() *meter               { return &s.meter }
func (s *session) Settings() *settings.Session { return &s.settings }
func (s *session) Access() *access.Session     { return &s.access }
func (s *session) Codec() *query.Codec         { return s.codec }
func (s *session) Encoding() *clientEncoding   { return &s.encoding }
func (s *session) View() *querySession         { return s.view }
func (s *session) Counters() *counters         { return &s.view.counters }
func (s *session) ToldVersions() *toldVersions { return &s.toldVersions }
func (s *session) Account() *memory.Account    { return s.account }
func (s *session) Temp() *tempfile.Space       { return s.temp }
func (s *session) Lender() engine.Lender       { return &s.pages }
func (s *session) Reserved() *reservation      { return &s.reserved }
func (s *session) Tx() *transaction            { return &s.tx }
func (s *session) Reads() *reading.Reader      { return &s.reads }
func (s *session) Batch() *batch               { return &s.batch }
func (s *session) Pipeline() *pipeline         { return &s.pipeline }
func (s *session) Claims() *claims             { return &s.claims }
func (s *session) Shared() *sharedStreams      { return &s.shared }
func (s *session) Channels() *channels         { return &s.channels }
func (s *session) Slots() *slots.Manager       { return &s.slots }
func (s *session) SlotChanges() int            { return s.slotChanges }
func (s *session) Protocol() protocol          { return s.protocol }

// IsGoPackage reports whether the client seems to be package client.
func (s *session) IsGoPackage() bool { return s.goPackage }

// Admin returns the session as package admin sees it.
func (s *session) Admin() admin.Session { return adminSession{s} }
