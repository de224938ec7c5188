package session

import (
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/monitor/usage"
)

// Meter counts the work of one session: for the node's metrics, for its role, and for each statement. The session's
// goroutine owns it, but any goroutine may call the methods read and appended.
type Meter struct {
	session *Session
	node    *metrics.Meters
	role    *usage.Role // the login role. It is charged the totals, so that SET ROLE cannot shift them to another role
	acting  *usage.Role // current_user at the last statement. Statements are counted under it, as in PostgreSQL

	slow      atomic.Int64 // log_min_duration_statement, as a time.Duration
	readBytes atomic.Int64

	// The following fields describe the running statement.
	cost     usage.Cost
	buffered int           // the transaction's rows when the statement began
	stalled  time.Duration // the value of socket.Conn.StalledInAll when the statement began
	idle     time.Duration // time not counted as work: see WaitFor and AddIdle
}

// Call is one run of a statement. It spans several Execute messages if the client fetches the rows in parts.
type Call struct {
	meter *Meter
	role  *usage.Role
	stmt  usage.Form
	cost  usage.Cost
}

// Begin starts to measure a statement.
func (m *Meter) Begin() {
	s := m.session
	if role := s.access.Role(); role != m.acting.OID {
		m.acting = s.node.cluster.Usage.Local.Role(role)
	}
	g := &s.tx.group
	m.cost = usage.Cost{ReadBytes: -m.readBytes.Load(), Entries: -int64(len(g.payloads)), AppendedBytes: -int64(g.bytes)}
	m.buffered, m.stalled, m.idle = len(g.payloads), s.conn.StalledInAll(), 0
}

// WaitFor calls the given function, which blocks for new entries or jobs. WaitFor leaves the blocked time out of the
// statement's statistics. Such a wait costs nothing and can be arbitrarily long, so counting it would hide the
// statements that really keep a node busy. Time spent computing inside wait still counts.
func (m *Meter) WaitFor(wait func()) {
	turns := m.session.life.Turns()
	began, computed := time.Now(), turns.Computed()
	wait()
	m.idle += max(0, time.Since(began)-(turns.Computed()-computed))
}

// CountGroup counts the rows of a group for the running statement.
func (m *Meter) CountGroup(g *Group) {
	m.cost.Entries += int64(len(g.payloads))
	m.cost.AppendedBytes += int64(g.bytes)
}

// AddRows counts rows that the running statement has returned or copied.
func (m *Meter) AddRows(n int64) { m.cost.Rows += n }

// Rows returns the total of the running statement's AddRows calls.
func (m *Meter) Rows() int64 { return m.cost.Rows }

// AddIdle excludes the time spent waiting for another client from the running statement's time.
func (m *Meter) AddIdle(wait time.Duration) { m.idle += wait }

// End records what a statement has done since Begin. The parameter earlier is the suspended call that this Execute
// continued, or nil. If the statement has more rows, End returns only the suspended call, for the next Execute to
// continue.
func (m *Meter) End(stmt usage.Form, earlier *Call, hasMore bool, took time.Duration, err error) (outcomes *usage.Outcomes, suspended *Call) {
	s, g := m.session, &m.session.tx.group
	m.cost.ReadBytes += m.readBytes.Load()
	m.CountGroup(g)
	if err != nil || m.cost.Entries <= 0 { // the count can be negative, as after a COMMIT, which empties the group
		m.cost.Entries, m.cost.AppendedBytes = 0, 0
	}
	if err != nil {
		m.cost.Errors = 1
	}
	if s.followed || s.followers > 0 { // a follower may also read as slowly as it likes
		m.idle += s.conn.StalledInAll() - m.stalled
	}
	m.cost.Time = max(0, took-m.idle)
	c := Call{meter: m, role: m.acting, stmt: stmt}
	if earlier != nil {
		c = *earlier
	}
	c.cost.Add(m.cost)
	inserts := len(g.payloads) > m.buffered
	if hasMore {
		suspended = new(c)
	} else {
		if inserts {
			c.cost.Rows = 0 // the rows of RETURNING count only once they are appended
		}
		outcomes = c.Record()
	}
	if inserts {
		g.inserts.Add(m.buffered, outcomes)
	}
	return outcomes, suspended
}

func (c *Call) Record() *usage.Outcomes {
	c.meter.role.Ran(c.cost.Time)
	if c.meter.isSlow(c.cost.Time) {
		c.meter.log("slow statement", c.cost.Time, "rows", max(c.cost.Rows, c.cost.Entries), "read_bytes", c.cost.ReadBytes,
			"failed", c.cost.Errors > 0, "queryid", int64(c.stmt.Fingerprint()), "statement", c.stmt.Normalized())
	}
	return c.role.Record(c.stmt, c.cost)
}

func (m *Meter) read(bytes int) {
	m.node.Read(bytes)
	m.role.Read(bytes)
	m.readBytes.Add(int64(bytes))
}

// maxSlowAppends limits how many log lines about slow appends may wait to be written. Further lines are dropped.
const maxSlowAppends = 256

// appended counts a committed append. An INSERT has usually ended before its append begins, so a slow append gets a log
// line of its own. The caller may be the goroutine that owns the stream, which must not wait for the log.
func (m *Meter) appended(stream string, entries, bytes int, took time.Duration) {
	m.node.Appended(entries, bytes, took)
	m.role.Appended(bytes)
	if !m.isSlow(took) {
		return
	}
	select {
	case m.session.node.slowAppends <- struct{}{}:
		go func() {
			m.log("slow append", took, "stream", stream, "entries", entries, "bytes", bytes)
			<-m.session.node.slowAppends
		}()
	default:
	}
}

func (m *Meter) isSlow(took time.Duration) bool {
	least := time.Duration(m.slow.Load())
	return least >= 0 && took >= least
}

func (m *Meter) log(event string, took time.Duration, about ...any) {
	s := m.session
	s.node.cfg.Logger.With(s.audit.who...).
		With("application", s.life.Seen().Application, "duration", took.Round(time.Microsecond)).Warn(event, about...)
}
