package pgfront

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgproto3/v2"

	"github.com/walle-log/walle/pgfront/encode"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/pgfront/statement/copying"
	"github.com/walle-log/walle/pgfront/statement/insert"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
)

// This file answers the messages of the extended protocol. An error that a
// handler returns makes the session skip to the Sync.

var errFormat = pgerror.Protocol("invalid message format")

func (s *conversation) parseMessage(body []byte) error {
	m := wire.NewBody(body)
	name, text := string(m.CString()), string(m.CString())
	types := make([]query.OID, 0, 8)
	for n := int(uint16(m.Int16())); n > 0 && !m.Broken(); n-- {
		types = append(types, query.OID(uint32(m.Int32())))
	}
	if !m.Valid() {
		return errFormat
	}
	if name == "" { // if this Parse fails, a later Bind must not run the previous statement
		s.statements.remove("")
	}
	stmt, err := s.parseOne(text)
	if err != nil {
		return err
	}
	s.NoteStatement(stmt)
	if s.failedRefuses(stmt) {
		return failure.ErrInFailed
	}
	if name != "" {
		if err := s.statements.checkNew(name); err != nil {
			return err
		}
	}
	p := &prepared{name: name, stmt: stmt, types: types}
	if name == "" {
		err = s.plans.planUnnamed(p, text)
	} else {
		p.made = time.Now()
		err = s.makePlan(p)
	}
	if err == nil && (name != "" || !s.Reader().ExecuteFollows()) {
		err = s.confirmResult(p)
	}
	if err != nil {
		return err
	}
	if err := s.keepStatement(p); err != nil {
		return err
	}
	s.Out().Send(&pgproto3.ParseComplete{})
	return nil
}

func (s *conversation) bindMessage(body []byte) error {
	m := wire.NewBody(body)
	name, from := string(m.CString()), m.CString()
	var formatArray [16]int16
	formats := m.Int16s(formatArray[:0])
	if m.Broken() {
		return errFormat
	}
	p, err := s.statements.findBytes(from)
	if err != nil {
		return err
	}
	s.NoteStatement(p.stmt)
	if s.failedRefuses(p.stmt) {
		return failure.ErrInFailed
	}
	checkAtStart := s.learnsColumns(p)
	if p.plan != nil {
		if err := s.refresh(p, checkAtStart); err != nil {
			return err
		}
	}
	args, err := s.bindArgs(p, formats, &m)
	// The parameters of an INSERT have the types of its columns.
	if plan, inserts := p.plan.(*insert.Plan); inserts && err != nil {
		defer s.beginPlanning(p.stmt)()
		return plan.JudgeRefusal(err)
	} else if err != nil {
		return err
	}
	results := m.Int16s(nil)
	if !m.Valid() {
		return errFormat
	}
	if err := checkFormats(results, len(p.columns())); err != nil {
		return err
	}
	if name != "" && s.portals.get(name) != nil {
		return errPortalExists(name)
	}
	s.portals.close("")
	portal := s.newPortal(name, p)
	portal.args, portal.formats, portal.checkAtStart = args, results, checkAtStart
	if name != "" {
		portal.made = time.Now()
	}
	if name != "" || len(body) > fewBytes {
		if err := portal.count(s, len(body)); err != nil {
			return err
		}
	}
	s.portals.add(name, portal)
	s.Out().Raw(bindComplete)
	return nil
}

var bindComplete = []byte{'2', 0, 0, 0, 4}

// bindArgs reads the parameters of Bind.
func (s *conversation) bindArgs(p *prepared, formats []int16, m *wire.Body) ([]query.Value, error) {
	n := int(uint16(m.Int16()))
	types := p.params()
	switch {
	case m.Broken():
		return nil, errFormat
	case len(formats) > 1 && len(formats) != n:
		return nil, pgerror.Protocol("bind message has %d parameter formats but %d parameters", len(formats), n)
	case n != len(types):
		return nil, pgerror.Protocol("bind message supplies %d parameters, but prepared statement \"%s\" requires %d", n, p.name, len(types))
	case n == 0:
		return nil, nil
	}
	args, tally := make([]query.Value, n), memory.Tally{Room: memory.Room{Node: s.Node().Memory(), Account: s.Account()}}
	for i := range args {
		data := m.Value()
		if m.Broken() {
			return nil, errFormat
		}
		if data == nil {
			continue // null
		}
		v, err := s.Codec().Parse(types[i], encode.FormatOf(formats, i), data)
		if err == nil && encode.FormatOf(formats, i) == datum.TextFormat {
			err = statement.CheckJSONArgument(p.plan, s.Codec(), types[i], data)
		}
		if err == nil {
			err = tally.Add(v)
		}
		if err != nil {
			return nil, err
		}
		args[i] = v
	}
	return args, nil
}

func checkFormats(formats []int16, columns int) error {
	if len(formats) > 1 && len(formats) != columns {
		return pgerror.Protocol("bind message has %d result formats but query has %d columns", len(formats), columns)
	}
	for _, f := range formats {
		if f != datum.TextFormat && f != datum.BinaryFormat {
			return &pgerror.Error{Code: pgerrcode.InvalidParameterValue, Message: fmt.Sprintf("unsupported format code: %d", f)}
		}
	}
	return nil
}

func (s *conversation) describeMessage(body []byte) error {
	m := wire.NewBody(body)
	what, name := m.Byte(), string(m.CString())
	if !m.Valid() {
		return errFormat
	}
	switch what {
	case 'S':
		p, err := s.statements.find(name)
		if err != nil {
			return err
		}
		if s.failedRefuses(p.stmt) {
			return failure.ErrInFailed
		}
		buf, mark := s.Out().Begin('t')
		buf = binary.BigEndian.AppendUint16(buf, uint16(len(p.params())))
		for _, t := range p.params() {
			buf = binary.BigEndian.AppendUint32(buf, uint32(t))
		}
		s.Out().End(buf, mark)
		return s.Out().SendColumns(p.columns(), nil)
	case 'P':
		p, err := s.portals.find(name)
		if err != nil {
			return err
		}
		return s.Out().SendColumns(p.prepared.columns(), p.formats)
	}
	return pgerror.Protocol("invalid DESCRIBE message subtype %d", what)
}

func (s *conversation) executeMessage(body []byte) error {
	m := wire.NewBody(body)
	name, most := m.CString(), m.Int32()
	if !m.Valid() {
		return errFormat
	}
	p, err := s.portals.find(string(name))
	if err != nil {
		return err
	}
	if p.prepared.plan == nil {
		s.Out().Send(&pgproto3.EmptyQueryResponse{})
		return nil
	}
	next := s.Reader().Rest()
	s.Batch().NoteSync(len(next) > 0 && next[0] == 'S')
	return s.execute(p, int64(max(most, 0)))
}

func (s *conversation) closeMessage(body []byte) error {
	m := wire.NewBody(body)
	what, name := m.Byte(), string(m.CString())
	if !m.Valid() {
		return errFormat
	}
	switch what {
	case 'S':
		s.statements.remove(name)
	case 'P':
		s.portals.close(name)
	default:
		return pgerror.Protocol("invalid CLOSE message subtype %d", what)
	}
	s.Out().Send(&pgproto3.CloseComplete{})
	return nil
}

func (s *conversation) syncMessage([]byte) error {
	s.skipping = false
	s.endQuery()
	return nil
}

// endQuery ends the transaction if it is an implicit one, and tells the client that the session is ready for the next
// query.
func (s *conversation) endQuery() {
	defer s.Reserved().Release()
	s.EndBatch()
	if s.portals.isEmpty() {
		s.Account().RepayAll()
	}
}

// flushMessage answers Flush by sending the buffered output.
func (s *conversation) flushMessage([]byte) error {
	if next := s.Reader().Rest(); s.Out().HasGaps() && len(next) > 0 && next[0] == 'S' {
		return nil // the client's Sync has already arrived, so the client has not waited for the results
	}
	s.Out().Flush()
	return s.Out().MustHaveNoGaps()
}

// execute starts or resumes a portal. The parameter most limits the number of rows that it sends. The remaining rows
// are left for the next Execute.
func (s *conversation) execute(p *portal, most int64) error {
	stmt := p.prepared.stmt
	s.NoteStatement(stmt)
	if s.failedRefuses(stmt) {
		return failure.ErrInFailed
	}
	ctx, end := s.beginPrepared(p.prepared)
	defer end()
	began := s.Tx().StatementAt() // COMMIT resets it
	if usesLog(p.prepared.audited().stmt) {
		s.Node().Turns().NoteLogUse(began)
	}
	if s.Tx().Block() {
		s.overlapped.offer(p, most)
	}
	if !isPipelined(p.prepared.plan) {
		if err := s.Reserved().Keep(); err != nil {
			return err
		}
		if !readsInput(p.prepared.plan) {
			s.watch.start()
			defer s.watch.stop()
		}
		// Wait for the session's earlier appends, so that this statement sees them.
		if err := s.Out().AwaitAppends(ctx); err != nil {
			return failure.Ended(ctx, err)
		}
	}
	s.Meter().Begin()
	var err error
	if selected, isQuery := p.prepared.audited().plan.(*statement.Select); isQuery && p.result == nil {
		err = s.executeFirst(ctx, p, selected.Prepared, most)
	} else {
		err = s.executeIn(ctx, p, most)
	}
	if err != nil {
		err = failure.Ended(ctx, err)
	}
	if !s.Tx().Block() && p.prepared.kind.has(irrevocable) {
		s.Tx().Reads().Unpin() // the statement has ended the transaction, and later reads must see its effect
	}
	p.prepared.audited().audit(s, err)
	took := time.Since(began)
	hasMore := err == nil && !p.ended && p.result != nil && p.result.Rows != nil
	outcomes, suspended := s.Meter().End(p.prepared.audited(), p.suspended, hasMore, took, err)
	p.suspended = suspended
	if p.result == postponed {
		s.overlapped.countLastIn(outcomes)
	}
	s.TimeStatement(kindForMetrics(p.prepared), took)
	return err
}

// usesLog reports whether a statement appends or maintains a lease. The node keeps processors free for such
// statements, even if it has no replica of their stream.
func usesLog(stmt sql.Statement) bool {
	switch stmt.(type) {
	case *sql.Insert, *sql.RenewStream, *sql.ClaimStream:
		return true
	}
	return false
}

// isPipelined reports whether a plan may run without waiting for the session's earlier appends.
func isPipelined(p statement.Plan) bool {
	plan, ok := p.(*insert.Plan)
	return ok && plan.IsPipelined()
}

// readsInput reports whether a plan reads client messages while it runs.
func readsInput(p statement.Plan) bool {
	c, ok := p.(*copying.Plan)
	return ok && c.ReadsInput()
}

func (s *conversation) executeIn(ctx context.Context, p *portal, most int64) error {
	stmt := p.prepared.stmt
	if err := s.run(ctx, p); err != nil {
		return sql.Located(stmt, err)
	}
	r := p.result
	switch {
	case r == nil: // COPY has sent its own answer
		return nil
	case r == postponed:
		return nil
	case r.IsDeferred():
		return s.Out().SendOrLeaveGap(ctx, r, most, p.formats)
	case p.ended:
		s.Out().SendTag(r.EndTag(0))
		return nil
	case r.Rows == nil:
		s.Out().SendTag(r.Tag)
		return nil
	}
	from := s.Out().Len()
	n, last, err := s.sendRows(ctx, p, most)
	s.Meter().AddRows(n)
	if err != nil {
		return sql.Located(stmt, err)
	}
	if last {
		p.ended = true
		s.Out().SendTag(r.EndTag(n))
	} else {
		s.Out().Send(&pgproto3.PortalSuspended{})
	}
	s.Out().NoteSent(r, from, most, p.formats)
	if r.Urgent {
		s.Out().Flush()
	}
	if !last || p.cursor != nil { // a cursor may go back
		return nil
	}
	return r.Rows.Close()
}

// run starts a portal, unless the portal has already been started.
func (s *conversation) run(ctx context.Context, p *portal) error {
	_, isCopy := p.prepared.plan.(*copying.Plan)
	switch {
	case p.entered, isCopy && p.ended, p.result != nil && !p.result.HasRows():
		return &pgerror.Error{Code: pgerrcode.ObjectNotInPrerequisiteState, Message: fmt.Sprintf("portal \"%s\" cannot be run", p.name)}
	case p.result != nil:
		return s.mayGoOn(p)
	}
	hadDraft := s.Tx().HasDraft()
	if err := p.prepared.kind.admit(ctx, s.Driver, p.prepared.stmt); err != nil {
		return err
	}
	committed := hadDraft && !s.Tx().HasDraft() // admit has committed the draft, so the plan has outdated table ids
	if committed || isSpent(p.prepared.plan) {  // another portal may have run the plan since Bind
		if err := s.refresh(p.prepared, false); err != nil {
			return err
		}
	}
	p.role, p.ended = s.Access().Role(), isCopy
	p.entered = true
	r, err := s.start(ctx, p)
	p.entered = false
	if err != nil {
		return err
	}
	p.result = r
	return nil
}
