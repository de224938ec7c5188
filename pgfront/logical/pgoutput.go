package logical

import (
	"encoding/binary"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// pgOutput writes version 1 of the protocol. The later versions only add messages that a publisher need not send.
//
//	Relation   R  oid:4  schema\0  name\0  d  columns:2, each:  key:1  name\0  type:4  typmod:4
//	Begin      B  commit:8  time:8  xid:4
//	Insert     I  oid:4  N  columns:2, each:  n,  or  t|b  length:4  value
//	Commit     C  0  commit:8  end:8  time:8
type pgOutput struct {
	codec       *datum.Codec
	publication string
	binary      bool // values are sent in binary format
}

var pgOutputOptions = []string{
	"proto_version", "publication_names", "binary", "messages", "streaming", "two_phase", "origin",
}

func newPgOutput(options []Option, codec *datum.Codec) (Plugin, error) {
	p, versioned := &pgOutput{codec: codec}, false
	for _, o := range options {
		var err error
		switch {
		case o.Name == "proto_version":
			versioned = true
			if !slices.Contains([]string{"1", "2", "3", "4"}, o.Value) {
				err = errValue(o).WithHint("The versions are 1 to 4.")
			}
		case o.Name == "publication_names":
			p.publication, err = o.publication()
		case o.Name == "binary":
			p.binary, err = o.flag()
		case o.Name == "origin":
			if o.Value != "any" && o.Value != "none" {
				err = errValue(o).WithHint("The values are any and none.")
			}
		case o.Name == "streaming" && o.Value == "parallel":
		default:
			_, err = o.flag()
		}
		if err != nil {
			return nil, err
		}
	}
	if !versioned || p.publication == "" {
		return nil, pgerror.Newf(pgerrcode.InvalidParameterValue,
			"pgoutput needs the options proto_version and publication_names").
			WithHint("Give proto_version 1, and the name of the stream as publication_names.")
	}
	return p, nil
}

func (p *pgOutput) Publication() string { return p.publication }
func (p *pgOutput) Binary() bool        { return true }

func (p *pgOutput) describe(buf []byte, t *Table) ([]byte, error) {
	be := binary.BigEndian
	buf, err := p.appendName(append(be.AppendUint32(append(buf, 'R'), uint32(t.OID)), "public\x00"...), t.Name)
	if err != nil {
		return nil, err
	}
	buf = be.AppendUint16(append(buf, 'd'), uint16(len(t.Columns)))
	for i, c := range t.Columns {
		if buf, err = p.appendName(append(buf, flagByte(slices.Contains(t.Key, i))), c.Name); err != nil {
			return nil, err
		}
		buf = be.AppendUint32(be.AppendUint32(buf, uint32(c.Type)), uint32(c.Typmod))
	}
	return buf, nil
}

func (p *pgOutput) appendName(buf []byte, name string) ([]byte, error) {
	buf, err := p.codec.Append(buf, datum.NameOID, datum.TextFormat, datum.String(name))
	return append(buf, 0), err
}

func (p *pgOutput) begin(buf []byte, last replication.EntryID, commitTime int64) []byte {
	buf = appendWords(append(buf, 'B'), uint64(commitOf(last)), uint64(commitTime))
	return binary.BigEndian.AppendUint32(buf, xid(last))
}

func (p *pgOutput) insert(buf []byte, t *Table, row []datum.Value) (_ []byte, err error) {
	be := binary.BigEndian
	mark, format := byte('t'), datum.TextFormat
	if p.binary {
		mark, format = 'b', datum.BinaryFormat
	}
	buf = be.AppendUint16(append(be.AppendUint32(append(buf, 'I'), uint32(t.OID)), 'N'), uint16(len(row)))
	for i, v := range row {
		if v.IsNull() {
			buf = append(buf, 'n')
			continue
		}
		buf = append(buf, mark, 0, 0, 0, 0)
		at := len(buf)
		if buf, err = p.codec.Append(buf, t.Columns[i].Type, format, v); err != nil {
			return nil, err
		}
		be.PutUint32(buf[at-4:], uint32(len(buf)-at))
	}
	return buf, nil
}

func (p *pgOutput) commit(buf []byte, e *replication.Entry) []byte {
	return appendWords(append(buf, 'C', 0), uint64(commitOf(e.ID)), uint64(EndOf(e.ID)), uint64(CommitTime(e)))
}

func (p *pgOutput) commitSpan(e replication.EntryID) (at, length LSN) {
	return commitOf(e) + 1, 2 + 3*8
}

func appendWords(buf []byte, words ...uint64) []byte {
	for _, w := range words {
		buf = binary.BigEndian.AppendUint64(buf, w)
	}
	return buf
}

func flagByte(on bool) byte {
	if on {
		return 1
	}
	return 0
}
