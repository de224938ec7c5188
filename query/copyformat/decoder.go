package copyformat

import (
	"bytes"
	"cmp"
	"errors"
	"strings"

	"github.com/walle-log/walle/internal/borrowed"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// Decoder converts the input of a COPY to UTF-8, before the input is split into lines. A leading byte order mark
// selects UTF-8, whatever the client has declared, and is removed.
type Decoder struct {
	raw    bool            // the format is not text, and its bytes stay as they are
	from   *datum.Encoding // nil: UTF-8
	begun  bool            // the start of the input has been checked for a byte order mark
	cut    []byte          // the beginning of a character whose end has not arrived
	joined []byte          // the bytes of the field cut, followed by the next input
	text   []byte          // what was converted last
}

// NewDecoder returns a decoder of input in this format and encoding; nil is UTF-8.
func NewDecoder(f Format, from *datum.Encoding) Decoder {
	return Decoder{raw: f.Undelimited() != "", from: from}
}

// Decode converts the next part of the input. On an error, it also returns the text that precedes the error.
func (d *Decoder) Decode(data []byte, last bool) (text []byte, err error) {
	if d.raw {
		return data, nil
	}
	if len(d.cut) > 0 {
		d.joined = append(append(borrowed.Reuse(d.joined), d.cut...), data...)
		data = d.joined
	}
	if !d.begun {
		if len(data) < len(byteOrderMark) && !last {
			d.cut = bytes.Clone(data)
			return nil, nil
		}
		if data, err = d.begin(data); err != nil {
			return nil, err
		}
	}
	text, rest, err := d.convert(data)
	if last && err == nil && len(rest) > 0 {
		_, err = cmp.Or(d.from, utf8Encoding).Decode(rest)
	}
	d.cut = bytes.Clone(rest)
	return text, hintEncoding(err)
}

var utf8Encoding = datum.FindEncoding("UTF8")

// begin looks for a byte order mark.
func (d *Decoder) begin(data []byte) ([]byte, error) {
	d.begun = true
	if hasMarkOfUTF16(data) {
		return nil, errUTF16("")
	}
	text, marked := bytes.CutPrefix(data, []byte(byteOrderMark))
	if marked {
		d.from = nil
	}
	return text, nil
}

func (d *Decoder) convert(data []byte) (text, rest []byte, err error) {
	if d.from == nil {
		return datum.CutText(data)
	}
	text, rest, err = d.from.AppendDecoded(borrowed.Reuse(d.text), data)
	d.text = text
	return text, rest, err
}

// hintEncoding adds the probable cause to an error about invalid text.
func hintEncoding(err error) error {
	var told *pgerror.Error
	if !errors.As(err, &told) {
		return err
	}
	if strings.HasSuffix(told.Message, ": 0x00") {
		return told.WithHint("No text has this byte. If the input is UTF-16, save it as UTF-8.")
	}
	return told.WithHint("If the input has another encoding, name it, as in ENCODING 'WIN1252'.")
}

// FreeBuffers frees the buffers that earlier calls of Decode have allocated.
func (d *Decoder) FreeBuffers() { d.joined, d.text = nil, nil }
