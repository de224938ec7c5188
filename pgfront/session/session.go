package session

import (
	"context"
	"sync"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/claiming"
	"github.com/walle-log/walle/pgfront/encode"
	"github.com/walle-log/walle/pgfront/lifecycle"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/outbox"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/slots"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/tempfile"
)

// Session is the state of one client: its role and settings, its transaction, its claims, and the answers that it has yet
// to get. It is what a statement works with. The protocol holds the same session as a Driver, which has more methods.
//
// For example, an INSERT finds its stream with a Resolver, opens the Group of the transaction in tx, adds its rows with
// AddRow, and returns a Result. It sends nothing and appends nothing. When the client's Sync arrives, Driver.EndBatch
// starts the append, and hands the answer to the outbox, which writes it once a quorum has the rows.
//
// A session would be simpler if it finished each statement before it read the next one, as a PostgreSQL backend does.
// But then a client could have only one append in flight, and would get one append for each sync of the disks. So a
// session goes on while its earlier transactions are undecided, and several fields exist for that. s.out keeps the
// answers in order, s.pipeline stops the appends that were sent behind a failed one, and s.shared and s.claims keep the
// appends themselves in order.
//
// The session's goroutine owns all fields, unless they say otherwise. Statements read them through parts.go.
type Session struct {
	// The following fields are set when the client logs in, and never change. Any goroutine may read them.
	node           *Node
	conn           *socket.Conn
	pid            int32  // set before other sessions can find this one
	user, database string // as the client has named them
	since          time.Time
	goPackage      bool       // see isGoPackage
	replicates     bool       // the client has connected for logical replication
	audit          AuditTrail // made once the session has its pid

	// The following fields call back into the protocol layer (package pgfront). They never change either.
	protocol Conversation
	portals  Portals
	ahead    ReadAhead

	// reader reads the client's messages. While a statement runs, the protocol may read ahead on another goroutine to
	// notice a disconnect, so the session must not use reader then. The protocol does not read ahead during a pipelined
	// INSERT or a COPY FROM.
	reader *wire.Reader
	// out has the messages that have yet to go to the outbox. It has a reply only while the transaction is implicit.
	out Output
	// readLong says that a long message has arrived since the session last waited. Rest resets it.
	readLong bool
	// broken is an error of the connection that COPY or logical replication has met. It ends the protocol's loop.
	broken error

	// life says what the session is doing, and whether it has to end. Other goroutines cancel, end and list the session
	// through its methods.
	life lifecycle.Lifecycle
	// current is the context of the statement that is being planned or run, with its timeout. It is nil between statements.
	current context.Context
	// ending caches the method value Driver.End, to avoid an allocation for each statement.
	ending func()
	// unlimited ends the waits for appends when the client has been gone for a long time, or when the server stops.
	// After that, the session never waits for an append again.
	unlimited UnlimitedWaits
	// meter measures the running statement. It is reset for each statement.
	meter Meter

	// settings holds the parameters of SET. A rollback restores them. Each change calls SettingsChanged, which is the
	// only function that updates the state derived from them: the current role in access, codec, encoding, and the
	// style and path in view. (UseStyle overrides the style temporarily.)
	settings settings.Session
	access   access.Session // SignedIn never changes, and any goroutine may read it
	codec    *query.Codec   // converts values to and from the client's formats
	encoding encode.Text    // converts texts to and from the client's encoding; any goroutine may use it
	// view is the session as package query sees it. It also has currval() and lastval(), which outlast transactions.
	view *QuerySession
	// toldVersions records what the client was told about the versions of tables. A record lasts until it turns out to
	// be outdated.
	toldVersions ToldVersions

	// account counts all memory that the session keeps, for the role that has logged in. Close closes it last. Any
	// goroutine may read it.
	account      *memory.Account
	temp         *tempfile.Space // that role's part of the temporary files
	settingsKept memory.Charge   // the part of s.account that the settings use
	pages        pageLender      // lends memory from s.account to scans
	// reserved is the loan for the current large message or row. It ends with the batch at the latest.
	reserved Reservation

	// tx is the current transaction. A session always has a transaction, because the methods finish and endBlock
	// replace it with an empty one.
	tx Transaction
	// reads is the Reader through which statements read streams. Its pins are kept in tx.reads, and end with the
	// transaction.
	reads reading.Reader
	// batch describes the current Query, or the messages since the last Sync. A batch may span transactions. EndBatch
	// resets it.
	batch Batch
	// pipeline notes at each ReadyForQuery whether the client has already sent more. A failure stops appends and ACKs until
	// the client may have waited for all answers.
	pipeline Pipeline
	// cadence remembers the last append, and is never reset.
	cadence cadence
	// retries and waits hold state for statements that follow each other closely. Rest resets both fields when the
	// client waits.
	retries retries
	waits   quorumWaits

	// claims are the streams and consumers that the session holds. No rollback affects them: they last until RELEASE,
	// DISCARD ALL, their loss or the end of the session.
	claims Claims
	// watchers counts the claims whose end is still to be reported. Close waits for it.
	watchers sync.WaitGroup
	// shared keeps the session's appends to shared streams in order, for as long as the session lasts. Only its marks end
	// with the transaction.
	shared SharedStreams

	// channels holds the channels of LISTEN. Changes to them are committed or rolled back at the end of each
	// transaction.
	channels Channels
	// followers counts the open scans that follow a stream. While there are any, the socket is capped, and the outbox has
	// follower_timeout.
	followers int
	// followed says that the running statement has begun such a scan. TimeStatement resets it.
	followed bool
	// tailed holds the streams that those scans follow, and listened holds the streams of the LISTEN channels. Any
	// goroutine may use both fields.
	tailed, listened followedStreams

	// slots has the replication slots that the session uses.
	slots slots.Manager
	// slotChanges counts the calls of functions that may have changed a slot. It only grows.
	slotChanges int
}

// NewSession makes the session of a client that has logged in, and returns its only Driver. The caller must then either
// give the session a pid and call Welcome, or call Abort.
func (n *Node) NewSession(c *login.Client, above Conversation, portals Portals, ahead ReadAhead) (_ Driver, err error) {
	s := n.makeSession(c)
	s.protocol, s.portals, s.ahead = above, portals, ahead
	s.access = n.access.NewSession(c, s.Catalog)
	s.openAccount()
	s.reads = newReader(s)
	defer func() {
		if err != nil {
			s.account.Close()
		}
	}()
	s.takeRoleDefaults()
	for _, given := range c.Settings {
		if err := s.settings.Request(given.Name, given.Value); err != nil {
			return Driver{}, err
		}
	}
	s.settings.Apply()
	s.open()
	s.goPackage = isGoPackage(c.Settings)
	if s.goPackage {
		s.life.SignalProgress(s.out.box.Notify)
	}
	return Driver{s}, nil
}

// makeSession makes a session that has only its parts.
func (n *Node) makeSession(c *login.Client) *Session {
	s := &Session{
		node: n, conn: c.Conn, reader: c.Reader, user: c.User, database: c.Database, since: time.Now(),
		replicates: c.Replication,
	}
	s.out = Output{node: n, settings: &s.settings, encoding: &s.encoding}
	role := n.cluster.Usage.Local.Role(c.Role)
	s.meter = Meter{session: s, node: n.cfg.Metrics, role: role, acting: role}
	s.unlimited.session = s
	s.unlimited.over, s.unlimited.giveUp = context.WithCancel(context.Background())
	s.shared.session, s.ending = s, Driver{s}.End
	s.tailed.out, s.listened.out = &s.out, &s.out
	s.pipeline = Pipeline{reader: c.Reader, conn: c.Conn, out: &s.out, shared: &s.shared, claims: &s.claims}
	s.channels = Channels{session: s, listening: make(map[string]*listener)}
	s.slots = slots.Manager{Cluster: n.cluster, Session: slotsSession{s}}
	if c.Replication {
		s.slots.Connected()
	}
	s.view = &QuerySession{Session: &s.settings, session: s, Counters: Counters{session: s}}
	s.settings = settings.NewSession(n.settings, settingsOwner{s}, c.User)
	return s
}

// SetPID gives a new session its process number.
func (s Driver) SetPID(pid int32) { s.pid = pid }

// Welcome sends the first messages to the client of a new session. The parameter secret authenticates the client's
// cancel requests.
func (s Driver) Welcome(c *login.Client, secret int32) {
	s.audit = newAuditTrail(s.driven) // the audit trail needs the session's pid
	c.Reader.Admit()
	s.End()
	c.Welcome(&s.out.buf)
	s.settings.ReportAll()
	s.out.Send(&pgproto3.BackendKeyData{ProcessID: uint32(s.pid), SecretKey: uint32(secret)})
	s.SendReady()
}

// open creates the outbox, which starts a goroutine. It also creates the parts of the session that wait for the
// outbox's appends.
func (s *Session) open() {
	limit := outbox.DefaultLimits
	limit.LowMemory = func() bool { return s.account.Role().Crowded() }
	s.out.box, s.out.account = outbox.New(s.conn, limit), s.account
	s.out.conn, s.out.gathering = s.conn, memory.Loan{Account: s.account, Purpose: memory.Ahead}
	s.waits = quorumWaits{settings: &s.settings, box: s.out.box}
	s.claims = Claims{meter: &s.meter, waits: &s.waits, notice: s.out.Notice}
	s.claims.Set = claiming.NewSet[*Claim](s.node.cfg.Catalog, s.node.cfg.Engine, &s.claims)
}
