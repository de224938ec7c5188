package logical

import (
	"fmt"
	"strconv"
	"time"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/replication"
)

// testDecoding writes human-readable lines, as PostgreSQL's plugin of that name does:
//
//	BEGIN 7
//	table public.orders: INSERT: entry_id[bigint]:7 … customer[text]:'anna' doc[jsonb]:null
//	COMMIT 7
type testDecoding struct {
	codec       *datum.Codec
	publication string
	xids, times bool
	binary      bool
	timeLength  int       // the length of the timestamp in a commit message
	opened      time.Time // in the zone of the session
	value       []byte    // scratch space
}

// testDecodingOptions are the options of PostgreSQL's test_decoding, plus publication_names.
var testDecodingOptions = []string{
	"publication_names", "include-xids", "include-timestamp", "force-binary", "skip-empty-xacts", "only-local",
	"include-rewrites", "stream-changes",
}

func newTestDecoding(options []Option, codec *datum.Codec) (Plugin, error) {
	p := &testDecoding{codec: codec, xids: true, opened: time.Now().In(codec.Style().Location)}
	for _, o := range options {
		var err error
		switch o.Name {
		case "publication_names":
			p.publication, err = o.publication()
		case "include-xids":
			p.xids, err = o.flag()
		case "include-timestamp":
			p.times, err = o.flag()
		case "force-binary":
			p.binary, err = o.flag()
		default:
			_, err = o.flag()
		}
		if err != nil {
			return nil, err
		}
	}
	p.timeLength = len(p.appendTime(nil, int64(clock())))
	return p, nil
}

func (p *testDecoding) Publication() string { return p.publication }
func (p *testDecoding) Binary() bool        { return p.binary }

func (p *testDecoding) describe(buf []byte, _ *Table) ([]byte, error) { return buf, nil }

func (p *testDecoding) begin(buf []byte, last replication.EntryID, _ int64) []byte {
	return p.appendXID(append(buf, "BEGIN"...), last)
}

func (p *testDecoding) commit(buf []byte, e *replication.Entry) []byte {
	return p.appendTime(p.appendXID(append(buf, "COMMIT"...), e.ID), CommitTime(e))
}

func (p *testDecoding) commitSpan(e replication.EntryID) (at, length LSN) {
	var digits [len(" 4294967295")]byte
	return EndOf(e), LSN(len("COMMIT") + len(p.appendXID(digits[:0], e)) + p.timeLength)
}

func (p *testDecoding) appendTime(buf []byte, at int64) []byte {
	if !p.times {
		return buf
	}
	// Keep all timestamps the same length, so that a commit message's length follows from the entry's id alone: see
	// sum.go.
	t := time.UnixMicro(at + pgEpoch).In(p.opened.Location())
	if timeLayout(t) != timeLayout(p.opened) {
		t = t.In(time.FixedZone(p.opened.Zone()))
	}
	return t.AppendFormat(buf, timeLayout(t))
}

func timeLayout(t time.Time) string {
	if _, offset := t.Zone(); offset%3600 != 0 {
		return " (at 2006-01-02 15:04:05.000000-07:00)"
	}
	return " (at 2006-01-02 15:04:05.000000-07)"
}

func (p *testDecoding) appendXID(buf []byte, e replication.EntryID) []byte {
	if !p.xids {
		return buf
	}
	return strconv.AppendUint(append(buf, ' '), uint64(xid(e)), 10)
}

func (p *testDecoding) insert(buf []byte, t *Table, row []datum.Value) ([]byte, error) {
	buf = fmt.Appendf(buf, "table public.%s: INSERT:", datum.QuoteIdent(t.Name))
	for i, c := range t.Columns {
		buf = fmt.Appendf(buf, " %s[%s]:", datum.QuoteIdent(c.Name), datum.TypeName(c.Type))
		buf = p.appendLiteral(buf, c.Type, row[i])
	}
	return buf, nil
}

func (p *testDecoding) appendLiteral(buf []byte, typ datum.OID, v datum.Value) []byte {
	if v.IsNull() {
		return append(buf, "null"...)
	}
	switch typ {
	case datum.BoolOID:
		return strconv.AppendBool(buf, v.Bool())
	case datum.Int2OID, datum.Int4OID, datum.Int8OID, datum.OIDOID, datum.Float4OID, datum.Float8OID, datum.NumericOID:
		return p.codec.AppendText(buf, typ, v)
	}
	text := p.codec.AppendText(p.value[:0], typ, v)
	if cap(text) <= flushAt {
		p.value = text
	}
	buf = append(buf, '\'')
	for _, c := range text {
		buf = append(buf, c)
		if c == '\'' {
			buf = append(buf, c)
		}
	}
	return append(buf, '\'')
}
