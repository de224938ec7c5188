package pgfront

import (
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/monitor/usage"
)

// meter counts the work of one session: for the node's metrics, for its role, and for each statement. The session's
// goroutine owns it, but any goroutine may call read and appended.
type meter struct {
	session *session
	node    *metrics.Meters
	role    *usage.Role // that has logged in. It gets the totals, which SET ROLE must not pass to another role
	acting  *usage.Role // current_user at the last statement. It gets the statements, as in PostgreSQL

	slow      atomic.Int64 // log_min_duration_statement, as a time.Duration
	readBytes atomic.Int64

	// These are about the running statement.
	cost     usage.Cost
	buffered int           // rows of the transaction at its start
	stalled  time.Duration // socket.Conn.StalledInAll at its start
	idle     time.Duration // see waitFor; also a claim's wait in line
}

// call is a statement's run, which takes several Execute messages if the client fetches its rows in parts.
type call struct {
	meter *meter
	role  *usage.Role
	stmt  usage.Form
	cost  usage.Cost
}

// begin starts to measure a statement.
func (m *meter) begin() {
	s := m.session
	if role := s.access.Role(); role != m.acting.OID {
		m.acting = s.node.cluster.Usage.Local.Role(role)
	}
	g := &s.tx.group
	m.cost = usage.Cost{ReadBytes: -m.readBytes.Load(), Entries: -int64(len(g.payloads)), AppendedBytes: -int64(g.bytes)}
	m.buffered, m.stalled, m.idle = len(g.payloads), s.conn.StalledInAll(), 0
}

// waitFor calls a function that waits for new entries or jobs. That lasts as long as the client likes and
// costs nothing, so its time would only hide the statements that keep a node busy. What it computes meanwhile does count.
func (m *meter) waitFor(wait func()) {
	turns := m.session.life.Turns()
	began, computed := time.Now(), turns.Computed()
	wait()
	m.idle += max(0, time.Since(began)-(turns.Computed()-computed))
}

// countGroup counts the rows of a group for the running statement.
func (m *meter) countGroup(g *group) {
	m.cost.Entries += int64(len(g.payloads))
	m.cost.AppendedBytes += int64(g.bytes)
}

// addRows counts rows that the running statement has returned or copied.
func (m *meter) addRows(n int64) { m.cost.Rows += n }

// rows returns how many addRows has counted.
func (m *meter) rows() int64 { return m.cost.Rows }

// addIdle leaves a wait for another client out of the running statement's time.
func (m *meter) addIdle(wait time.Duration) { m.idle += wait }

// end records what a statement has done since begin. earlier is nil unless it continues a call. If the statement has more
// rows, end returns only the call that the next Execute continues.
func (m *meter) end(stmt usage.Form, earlier *call, hasMore bool, took time.Duration, err error) (outcomes *usage.Outcomes, suspended *call) {
	s, g := m.session, &m.session.tx.group
	m.cost.ReadBytes += m.readBytes.Load()
	m.countGroup(g)
	if err != nil || m.cost.Entries <= 0 { // such as a COMMIT, which empties the group
		m.cost.Entries, m.cost.AppendedBytes = 0, 0
	}
	if err != nil {
		m.cost.Errors = 1
	}
	if s.followed || s.followers > 0 { // a follower may also read as slowly as it likes
		m.idle += s.conn.StalledInAll() - m.stalled
	}
	m.cost.Time = max(0, took-m.idle)
	c := call{meter: m, role: m.acting, stmt: stmt}
	if earlier != nil {
		c = *earlier
	}
	c.cost.Add(m.cost)
	inserts := len(g.payloads) > m.buffered
	if hasMore {
		suspended = new(c)
	} else {
		if inserts {
			c.cost.Rows = 0 // those of RETURNING count once they are appended
		}
		outcomes = c.record()
	}
	if inserts {
		g.inserts.Add(m.buffered, outcomes)
	}
	return outcomes, suspended
}

func (c *call) record() *usage.Outcomes {
	c.meter.role.Ran(c.cost.Time)
	if c.meter.isSlow(c.cost.Time) {
		c.meter.log("slow statement", c.cost.Time, "rows", max(c.cost.Rows, c.cost.Entries), "read_bytes", c.cost.ReadBytes,
			"failed", c.cost.Errors > 0, "queryid", int64(c.stmt.Fingerprint()), "statement", c.stmt.Normalized())
	}
	return c.role.Record(c.stmt, c.cost)
}

func (m *meter) read(bytes int) {
	m.node.Read(bytes)
	m.role.Read(bytes)
	m.readBytes.Add(int64(bytes))
}

// maxSlowAppends limits the lines about slow appends that wait for the log. Further ones are dropped.
const maxSlowAppends = 256

// appended counts a committed append. An INSERT has usually ended before its append begins, so a slow append gets a line
// of its own. The caller may be the goroutine that owns the stream, which must not wait for the log.
func (m *meter) appended(stream string, entries, bytes int, took time.Duration) {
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

func (m *meter) isSlow(took time.Duration) bool {
	least := time.Duration(m.slow.Load())
	return least >= 0 && took >= least
}

func (m *meter) log(event string, took time.Duration, about ...any) {
	s := m.session
	s.node.cfg.Logger.With(s.audit.who...).
		With("application", s.life.seen().application, "duration", took.Round(time.Microsecond)).Warn(event, about...)
}
