package copying

import (
	"bytes"
	"context"
	"io"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/copyformat"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/rowcodec"
)

// copyFrom takes the rows that the client sends. end.go says what becomes of them.
func (p *Plan) copyFrom(ctx context.Context, client Client) (int64, error) {
	s := p.session
	if err := s.DropSkipped(ctx, &p.desc); err != nil {
		return 0, err
	}
	if err := s.Out().MustHaveNoGaps(); err != nil { // the request for rows would be stuck behind the missing result
		return 0, err
	}
	in := &copyIn{session: s, plan: p, columns: p.inputColumns(), group: s.Tx().GroupOf(p.desc.ID)}
	if err := in.mayAppend(); err != nil {
		return 0, err
	}
	in.loan = &memory.Loan{Account: s.Account(), Purpose: memory.Input}
	defer in.loan.Repay()
	if err := in.borrowInput(ctx); err != nil {
		return 0, err
	}
	in.codec = p.codec()
	in.decoder = copyformat.NewDecoder(p.options.Format, p.options.LineEncoding(s.Codec().Client))
	in.place.Relation = p.desc.Name
	in.reader = copyformat.NewReader(p.options, in.columns, &in.place)
	if mayAppendEarly(s) && s.Temp() != nil {
		in.spool = newCopySpool(s)
		defer in.spool.close()
	}
	if err := in.openGroup(ctx); err != nil {
		return 0, err
	}
	if err := p.given.StillMeant(s); err != nil {
		return 0, err
	}
	in.start, in.use = in.group.Len(), in.row
	if p.desc.Schema != nil {
		in.typed = newColumnsIn(in)
		in.use = in.typed.row
	}
	s.Counters().NoteAppend(&p.desc)

	err := in.receive(ctx, client, p.options.Format)
	if err == nil && in.typed != nil {
		if err = in.typed.flush(ctx); err != nil {
			err = in.at(err)
		}
	}
	if err == nil {
		in.warnHeaderOnly()
	}
	if lines, ok := in.reader.(*copyformat.LinesReader); ok && err == nil {
		in.noteMarker(lines.Marker)
		in.warnLineEnds(lines)
	}
	return in.finish(ctx, s.NewResolver(nil).JudgeRefusal(&p.desc, err))
}

// inputColumns names the columns of the input in their order.
func (p *Plan) inputColumns() []string {
	names := make([]string, p.width)
	for i, t := range p.given.Targets() {
		names[i] = t.Name
	}
	return names
}

// copyIn is one COPY … FROM STDIN. It implements Receiver.
type copyIn struct {
	session *session.Session
	plan    *Plan
	codec   *query.Codec
	decoder copyformat.Decoder
	reader  copyformat.Reader
	group   *session.Group // the transaction's group
	start   int            // how many rows the group had before the COPY
	spool   *copySpool     // nil if the rows have to fit that group
	rest    []byte         // the beginning of an incomplete row
	ended   bool           // the end of the rows was seen; further data is ignored
	steps   turn.Counter
	place   copyformat.Place
	columns []string // the names of the input's columns
	block   []byte   // preallocated memory for the next payloads
	// Is called with each row; it is in.row if the rows are appended.
	use   func(ctx context.Context, fields [][]byte) error
	typed *columnsIn // nil unless the stream has columns

	// The following fields track the COPY's memory: see memory.go.
	loan         *memory.Loan // nil for a restore
	kept         memory.Charge
	largestInput int // the largest input parsed at once since the buffers were last freed
}

func (in *copyIn) mayAppend() error {
	return in.session.Access().MayRun(&in.plan.desc, rights.Insert, new(*rights.Actor))
}

// openGroup prepares the transaction's group for the stream of the COPY.
func (in *copyIn) openGroup(ctx context.Context) error {
	s, p := in.session, in.plan
	if p.desc.Shared {
		if _, err := s.Shared().OpenGroup(&p.desc, nil); err != nil {
			return err
		}
		return s.Shared().Admit(ctx) // check now: while no data fills the socket, the check needs no probe
	}
	if err := s.CheckUndated(true); err != nil {
		return err
	}
	c, err := s.Claims().ForAppend(ctx, p.desc, p.id >= 0)
	if err != nil {
		return err
	}
	return in.group.Open(c)
}

// receive takes all data of the client.
func (in *copyIn) receive(ctx context.Context, client Client, format copyformat.Format) error {
	defer in.kept.Release()
	return client.Receive(ctx, Layout{Format: format, Columns: in.plan.width}, in)
}

func (in *copyIn) BeforeRead(ctx context.Context, mayWait bool) error {
	if len(in.rest) <= wire.ShortMax {
		in.session.Reserved().Release()
	}
	if !mayWait {
		return nil
	}
	return in.limitMemory(ctx)
}

func (in *copyIn) Data(ctx context.Context, data []byte) error {
	if err := in.keepClaim(ctx); err != nil {
		return err
	}
	return in.readRows(ctx, data, false)
}

func (in *copyIn) Done(ctx context.Context) error { return in.readRows(ctx, nil, true) }

func (in *copyIn) Aborted(reason error) error { return in.at(reason) }

// keepClaim renews the claim's lease when half of it has passed. Appends normally renew it, but a spooled COPY
// appends nothing until its input ends.
func (in *copyIn) keepClaim(ctx context.Context) error {
	if in.spool == nil || in.group.Claim() == nil || in.group.Claim().Valid() > in.group.Claim().Lease()/2 {
		return nil
	}
	return in.session.RenewClaim(ctx, in.group.Claim())
}

// readRows parses the rows in data, starting with any incomplete row left from the previous call.
func (in *copyIn) readRows(ctx context.Context, data []byte, last bool) error {
	if in.ended {
		return nil
	}
	if err := in.session.Reserved().HoldInput(ctx, len(in.rest)+len(data)); err != nil {
		return in.at(err)
	}
	data, broken := in.decoder.Decode(data, last)
	last = last && broken == nil
	buf := data
	if len(in.rest) > 0 {
		if len(in.rest)+len(data) > cap(in.rest) {
			// Double the capacity, because the built-in append would grow a long row by only a quarter.
			in.rest = slices.Grow(in.rest, len(in.rest)+len(data))
		}
		in.rest = append(in.rest, data...)
		buf = in.rest
	}
	whole := len(buf)
	in.largestInput = max(in.largestInput, whole)
	for {
		in.steps.Tick(ctx)
		fields, n, err := in.reader.Row(buf, last)
		if err == io.EOF {
			in.ended = true
			return nil
		}
		if err == nil && n > 0 && in.place.Line <= copyFormLines {
			in.warnForm(fields)
		}
		if err == nil && len(fields) > 0 {
			err = in.use(ctx, fields)
		}
		if err != nil {
			return in.at(in.hintForm(err))
		}
		if n == 0 {
			break
		}
		buf = buf[n:]
	}
	if broken != nil {
		return in.at(broken)
	}
	if len(buf) > copyformat.MaxRow {
		return in.at(copyformat.ErrLongRow)
	}
	if len(in.rest) == 0 || len(buf) < whole { // otherwise all of the buffered input stays where it is
		in.rest = append(in.rest[:0], buf...)
	}
	return nil
}

// at adds the current input position to an error.
func (in *copyIn) at(err error) error {
	told := *in.session.Node().Explain(err)
	told.Context = in.place.String()
	return &told
}

// row takes a row for a stream of bytes.
func (in *copyIn) row(ctx context.Context, fields [][]byte) (err error) {
	var id query.Value
	var payload []byte
	for i, field := range fields {
		if field == nil {
			continue
		}
		if i == in.plan.id {
			id, err = in.codec.Parse(datum.Int8OID, int16(in.plan.options.Format.Code()), field)
		} else {
			payload, err = in.payload(field)
		}
		if err != nil {
			in.place.About(in.columns[i], field, in.plan.options.Format)
			return err
		}
	}
	if len(fields) < len(in.columns) {
		return errMissingData(in.columns[len(fields)])
	}
	switch {
	case in.plan.id >= 0 && id.IsNull():
		return rowcodec.NullError(in.plan.desc.Name, "entry_id")
	case fields[in.plan.data] == nil:
		return rowcodec.NullError(in.plan.desc.Name, "data")
	case in.plan.id >= 0:
		if err := in.checkID(ctx, id.Int()); err != nil {
			return err
		}
	}
	return in.add(payload)
}

// add adds an entry to the group. If the group already holds a full chunk, its rows are first moved to the spool. A
// large entry is spooled at once, since the next entry may need its memory.
func (in *copyIn) add(payload []byte) error {
	g := in.group
	if in.spool != nil && (g.Bytes()+len(payload) > copyChunkBytes || g.Len() == copyChunkRows) {
		if err := in.spoolGroup(); err != nil {
			return err
		}
	}
	addRow := (*session.Session).AddRow
	if in.spool != nil {
		addRow = (*session.Session).AddRowForSpool
	}
	if err := addRow(in.session, g, payload); err != nil {
		return err
	}
	g.NoteGenerated(in.plan.given.Identifier(nil))
	if in.spool != nil && g.Bytes() > copyChunkBytes {
		return in.spoolGroup()
	}
	return nil
}

// spoolGroup moves the group's rows to the spool.
func (in *copyIn) spoolGroup() error {
	g := in.group
	if err := in.mayAppend(); err != nil || g.Empty() {
		return err
	}
	err := in.spool.write(g.RowsFrom(0))
	in.session.NoteSpooled(g, in.spool.rows)
	return err
}

func errMissingData(column string) error {
	return pgerror.Newf(pgerrcode.BadCopyFileFormat, "missing data for column \"%s\"", column)
}

// checkID returns an error unless the next row gets this id.
func (in *copyIn) checkID(ctx context.Context, id int64) error {
	if id == int64(in.group.Next()) {
		in.group.Promise()
		return in.session.Pipeline().MayGiveID(in.group)
	}
	return in.session.WrongID(ctx, in.group, id)
}

// payload decodes the input field for the column "data".
func (in *copyIn) payload(field []byte) ([]byte, error) {
	if in.plan.options.Format.Code() == byte(datum.BinaryFormat) || bytes.IndexByte(field, '\\') < 0 {
		return append(in.room(len(field)), field...), nil
	}
	if digits, ok := bytes.CutPrefix(field, []byte(`\x`)); ok {
		if payload, ok := datum.AppendFromHex(in.room(len(digits)/2), digits); ok {
			return payload, nil
		}
	}
	payload, err := datum.ParseBytea(string(field))
	if err == nil {
		err = statement.CheckJSONText(string(field))
	}
	return []byte(payload), err
}

// copyBlock is the size of the blocks from which small payloads are allocated. The payloads of one block are adjacent
// in the log, so they become garbage at about the same time.
const copyBlock = 32 << 10

// room returns an empty slice with a capacity of exactly n bytes.
func (in *copyIn) room(n int) []byte {
	if n > copyBlock/8 {
		return make([]byte, 0, n)
	}
	if n >= len(in.block) { // >=, so that the result is not nil even if n is 0
		in.block = make([]byte, copyBlock)
	}
	room := in.block[:0:n]
	in.block = in.block[n:]
	return room
}
