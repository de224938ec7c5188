package pgfront

import (
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/monitor/usage"
	"github.com/walle-log/walle/pgfront/sql"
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
	cost    usage.Cost
	awaited uint64 // lifecycle.awaited at its start
}

// call is a statement's run, which takes several Execute messages if the client fetches its rows in parts.
type call struct {
	meter *meter
	role  *usage.Role
	stmt  sql.Statement
	cost  usage.Cost
}

// begin starts to measure a statement.
func (m *meter) begin() {
	s := m.session
	if role := s.access.role(); role != m.acting.OID {
		m.acting = s.server.cluster.Usage.Local.Role(role)
	}
	g := &s.tx.group
	m.cost = usage.Cost{ReadBytes: -m.readBytes.Load(), Entries: -int64(len(g.payloads)), AppendedBytes: -int64(g.bytes)}
	m.awaited = s.life.awaited
}

// countGroup counts the rows of a group for the running statement.
func (m *meter) countGroup(g *group) {
	m.cost.Entries += int64(len(g.payloads))
	m.cost.AppendedBytes += int64(g.bytes)
}

// end records what a portal has done since begin.
func (m *meter) end(p *portal, took time.Duration, err error) {
	ran := p.prepared.audited()
	m.cost.ReadBytes += m.readBytes.Load()
	m.countGroup(&m.session.tx.group)
	if err != nil || m.cost.Entries <= 0 { // such as a COMMIT, which empties the group
		m.cost.Entries, m.cost.AppendedBytes = 0, 0
	} else {
		m.cost.Rows = m.cost.Entries
	}
	if err != nil {
		m.cost.Errors = 1
	}
	if !m.hasWaited(p) {
		m.cost.Time = took
	}
	c := call{meter: m, role: m.acting, stmt: ran.stmt}
	if p.suspended != nil {
		c, p.suspended = *p.suspended, nil
	}
	c.cost.Add(m.cost)
	if hasMore := err == nil && !p.ended && p.result != nil && p.result.rows != nil; hasMore {
		p.suspended = new(c)
	} else {
		c.record()
	}
}

// hasWaited reports whether a statement may have waited for new entries, jobs or another writer. That lasts as long as
// its client likes and costs nothing, so its time would only hide the statements that keep a node busy.
func (m *meter) hasWaited(p *portal) bool {
	_, fetches := p.prepared.plan.(*fetchPlan)
	return m.session.life.awaited != m.awaited || (m.session.followers > 0 && (fetches || p.follows()))
}

func (c *call) record() {
	c.meter.role.Ran(c.cost.Time)
	c.role.Record(c.stmt, c.cost)
	if c.meter.isSlow(c.cost.Time) {
		c.meter.log("slow statement", c.cost.Time, "rows", c.cost.Rows, "read_bytes", c.cost.ReadBytes,
			"failed", c.cost.Errors > 0, "queryid", int64(c.stmt.Fingerprint()), "statement", c.stmt.Normalized())
	}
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
	case m.session.server.slowAppends <- struct{}{}:
		go func() {
			m.log("slow append", took, "stream", stream, "entries", entries, "bytes", bytes)
			<-m.session.server.slowAppends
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
	s.server.cfg.Logger.With(s.audit.who...).
		With("application", s.life.seen().application, "duration", took.Round(time.Microsecond)).Warn(event, about...)
}

// runningTimes is health.Load's Running.
func (s *Server) runningTimes() map[rights.OID]time.Duration {
	times := make(map[rights.OID]time.Duration)
	for _, session := range s.sessionsNow() {
		times[session.access.signedIn] += session.life.runningFor()
	}
	return times
}
