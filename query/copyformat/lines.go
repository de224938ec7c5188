package copyformat

import (
	"bytes"
	"encoding/json"
	"io"

	"github.com/jackc/pgerrcode"
	"golang.org/x/text/encoding/unicode"

	"github.com/walle-log/walle/query/pgerror"
)

// byteOrderMark is how some editors begin a file in UTF-8.
const byteOrderMark = "\ufeff"

// LinesReader reads the format Lines: every line is one value, byte for byte. "\n" and "\r\n" end a
// line, and the last line needs no end. A byte order mark before the first line is left out.
type LinesReader struct {
	place *Place
	begun bool // the first bytes were looked at
	at    int  // how many bytes of an incomplete line were searched for its end
	field [1][]byte
	// Marker is the number of the first line that consists of \., or 0.
	Marker int64
	// Return is the number of the first line with a carriage return that is not part of a line ending, or 0.
	Return int64
	// Blank is the number of the first empty line that follows a line which looks like a JSON object, or 0.
	Blank int64

	object bool // the previous line looks like a JSON object
}

func (in *LinesReader) Row(buf []byte, last bool) ([][]byte, int, error) {
	if !in.begun {
		if n, err := in.begin(buf, last); n > 0 || err != nil || !in.begun {
			return nil, n, err
		}
	}
	line, n := buf, len(buf)
	if end := bytes.IndexByte(buf[in.at:], '\n'); end >= 0 {
		n = in.at + end + 1
		line = bytes.TrimSuffix(buf[:n-1], []byte("\r"))
	} else if !last {
		in.at = len(buf)
		return nil, 0, nil
	}
	if n == 0 {
		return nil, 0, nil
	}
	in.at = 0
	in.place.begin()
	if in.Marker == 0 && string(line) == `\.` {
		in.Marker = in.place.Line
	}
	if in.Return == 0 && bytes.IndexByte(line, '\r') >= 0 {
		in.Return = in.place.Line
	}
	if buf[n-1] != '\n' && IsCutOffJSON(line) {
		return nil, 0, &pgerror.Error{Code: pgerrcode.BadCopyFileFormat, Message: "the last line ends in the middle of a JSON value",
			Detail: "The input may be cut off, or still being written.", Hint: "To append the line anyway, add a line ending."}
	}
	if in.Blank == 0 && in.object && len(line) == 0 {
		in.Blank = in.place.Line
	}
	in.object = bytes.HasPrefix(line, []byte("{")) && bytes.HasSuffix(line, []byte("}"))
	in.place.Text, in.field[0] = line, line
	return in.field[:], n, nil
}

// IsCutOffJSON reports whether a line is the beginning of a JSON object or array, and lacks the rest.
func IsCutOffJSON(line []byte) bool {
	line = bytes.TrimLeft(line, " \t")
	if !bytes.HasPrefix(line, []byte("{")) && !bytes.HasPrefix(line, []byte("[")) {
		return false
	}
	return json.NewDecoder(bytes.NewReader(line)).Decode(new(json.RawMessage)) == io.ErrUnexpectedEOF
}

// emptyBinary is a COPY in binary format without rows. Lines announces the binary format code, so a driver such as
// psycopg sends this when its program writes nothing.
const emptyBinary = BinaryHeader + BinaryTrailer

// begin examines the start of the input, once enough of it has arrived. It returns the number of bytes to skip.
func (in *LinesReader) begin(buf []byte, last bool) (n int, err error) {
	if len(buf) <= len(emptyBinary) && !last {
		return 0, nil
	}
	in.begun = true
	switch {
	case string(buf) == emptyBinary:
		return len(buf), nil
	case bytes.HasPrefix(buf, []byte(byteOrderMark)):
		return len(byteOrderMark), nil
	case bytes.HasPrefix(buf, []byte(signature)):
		err = badCopy("the input is in COPY's binary format, not in lines")
	case hasMarkOfUTF16(buf):
		err = errUTF16(" If it is not UTF-16, put the byte order mark of UTF-8 in front of it, which is skipped.")
	default:
		return 0, nil
	}
	in.place.begin()
	return 0, err
}

func errUTF16(furtherHint string) error {
	return &pgerror.Error{Code: pgerrcode.BadCopyFileFormat, Message: "the input seems to be UTF-16",
		Hint: "Save it as UTF-8, or convert it: iconv -f UTF-16 -t UTF-8." + furtherHint}
}

// TrimMark removes a UTF-8 byte order mark from the start of an input. ok is false if the input starts with a UTF-16
// byte order mark.
func TrimMark(data []byte) (text []byte, ok bool) {
	return bytes.TrimPrefix(data, []byte(byteOrderMark)), !hasMarkOfUTF16(data)
}

// hasMarkOfUTF16 reports whether data starts with a UTF-16 byte order mark. COPY cannot convert such input, because
// psql sends each line only up to its first zero byte.
func hasMarkOfUTF16(data []byte) bool {
	_, err := unicode.UTF16(unicode.BigEndian, unicode.ExpectBOM).NewDecoder().Bytes(data[:min(len(data), 2)])
	return len(data) > 0 && err == nil
}

func (in *LinesReader) FreeBuffers() { in.field[0] = nil }
