package session

import (
	"context"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/encode"
	"github.com/walle-log/walle/pgfront/lifecycle"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/slots"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/tempfile"
)

// The parts of a session, as statements and the protocol reach them. The type Session says who may use each, and when.

func (s *Session) Node() *Node                 { return s.node }
func (s *Session) Cluster() *cluster.View      { return s.node.cluster }
func (s *Session) Conn() *socket.Conn          { return s.conn }
func (s *Session) PID() int32                  { return s.pid }
func (s *Session) Database() string            { return s.database }
func (s *Session) Audit() *AuditTrail          { return &s.audit }
func (s *Session) Reader() *wire.Reader        { return s.reader }
func (s *Session) Out() *Output                { return &s.out }
func (s *Session) Broken() error               { return s.broken }
func (s *Session) Life() *lifecycle.Lifecycle  { return &s.life }
func (s *Session) Current() context.Context    { return s.current }
func (s *Session) Unlimited() *UnlimitedWaits  { return &s.unlimited }
func (s *Session) Meter() *Meter               { return &s.meter }
func (s *Session) Settings() *settings.Session { return &s.settings }
func (s *Session) Access() *access.Session     { return &s.access }
func (s *Session) Codec() *query.Codec         { return s.codec }
func (s *Session) Encoding() *encode.Text      { return &s.encoding }
func (s *Session) View() *QuerySession         { return s.view }
func (s *Session) Counters() *Counters         { return &s.view.Counters }
func (s *Session) ToldVersions() *ToldVersions { return &s.toldVersions }
func (s *Session) Account() *memory.Account    { return s.account }
func (s *Session) Temp() *tempfile.Space       { return s.temp }
func (s *Session) Lender() engine.Lender       { return &s.pages }
func (s *Session) Reserved() *Reservation      { return &s.reserved }
func (s *Session) Tx() *Transaction            { return &s.tx }
func (s *Session) Reads() *reading.Reader      { return &s.reads }
func (s *Session) Batch() *Batch               { return &s.batch }
func (s *Session) Pipeline() *Pipeline         { return &s.pipeline }
func (s *Session) Claims() *Claims             { return &s.claims }
func (s *Session) Shared() *SharedStreams      { return &s.shared }
func (s *Session) Channels() *Channels         { return &s.channels }
func (s *Session) Slots() *slots.Manager       { return &s.slots }
func (s *Session) SlotChanges() int            { return s.slotChanges }
func (s *Session) Protocol() Running           { return s.protocol }

// IsGoPackage reports whether the client seems to be package client.
func (s *Session) IsGoPackage() bool { return s.goPackage }

// Admin returns the session as package admin sees it.
func (s *Session) Admin() admin.Session { return adminSession{s} }
