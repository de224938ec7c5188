package builtins

import (
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"math/bits"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// byteaSubstr counts bytes from 1.
func byteaSubstr(_ *Call, s, start, n Value) (Value, error) {
	if n.Int() < 0 {
		return Value{}, pgerror.Newf(pgerrcode.SubstringError, "negative substring length not allowed")
	}
	return datum.String(cutBytes(s.Str(), start.Int(), start.Int()+n.Int())), nil
}

func byteaSubstrRest(_ *Call, s, start Value) (Value, error) {
	return datum.String(cutBytes(s.Str(), start.Int(), int64(len(s.Str()))+1)), nil
}

func cutBytes(s string, from, to int64) string {
	from = min(max(from, 1), int64(len(s))+1)
	to = min(max(to, from), int64(len(s))+1)
	return s[from-1 : to-1]
}

func byteaOverlay(_ *Call, v []Value) (Value, error) {
	s, with := v[0].Str(), v[1].Str()
	start, end, err := overlaid(v, len(with))
	return datum.String(cutBytes(s, 1, start) + with + cutBytes(s, end, int64(len(s))+1)), err
}

func byteaPos(_ *Call, s, sub Value) (Value, error) {
	return datum.Int(int64(strings.Index(s.Str(), sub.Str()) + 1)), nil
}

func checkIndex(i, n int64) error {
	if i < 0 || i >= n {
		return pgerror.Newf(pgerrcode.ArraySubscriptError, "index %d out of valid range, 0..%d", i, n-1)
	}
	return nil
}

func getByte(_ *Call, s, i Value) (Value, error) {
	if err := checkIndex(i.Int(), int64(len(s.Str()))); err != nil {
		return Value{}, err
	}
	return datum.Int(int64(s.Str()[i.Int()])), nil
}

func setByte(_ *Call, s, i, b Value) (Value, error) {
	if err := checkIndex(i.Int(), int64(len(s.Str()))); err != nil {
		return Value{}, err
	}
	out := []byte(s.Str())
	out[i.Int()] = byte(b.Int())
	return datum.Bytes(out), nil
}

func getBit(_ *Call, s, i Value) (Value, error) {
	if err := checkIndex(i.Int(), int64(len(s.Str()))*8); err != nil {
		return Value{}, err
	}
	return datum.Int(int64(s.Str()[i.Int()/8] >> (i.Int() % 8) & 1)), nil
}

func setBit(_ *Call, s, i, b Value) (Value, error) {
	if err := checkIndex(i.Int(), int64(len(s.Str()))*8); err != nil {
		return Value{}, err
	}
	if b.Int() != 0 && b.Int() != 1 {
		return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "new bit must be 0 or 1")
	}
	out := []byte(s.Str())
	out[i.Int()/8] = out[i.Int()/8]&^(1<<(i.Int()%8)) | byte(b.Int())<<(i.Int()%8)
	return datum.Bytes(out), nil
}

func bitCount(v Value) int64 {
	n := 0
	for _, b := range v.Bytes() {
		n += bits.OnesCount8(b)
	}
	return int64(n)
}

func encode(_ *Call, data, format Value) (Value, error) {
	switch strings.ToLower(format.Str()) {
	case "hex":
		return datum.String(hex.EncodeToString(data.Bytes())), nil
	case "base64":
		return datum.String(wrapLines(base64.StdEncoding.EncodeToString(data.Bytes()))), nil
	case "escape":
		return datum.String(escapeBytes(data.Str())), nil
	}
	return Value{}, unknownEncoding(format.Str())
}

func unknownEncoding(name string) error {
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "unrecognized encoding: \"%s\"", name)
}

// wrapLines breaks base64 after 76 characters, as MIME does. As in PostgreSQL, a full last line gets a line feed too,
// unless it ends in padding.
func wrapLines(s string) string {
	var b strings.Builder
	for len(s) >= 76 && s[75] != '=' {
		b.WriteString(s[:76])
		b.WriteByte('\n')
		s = s[76:]
	}
	b.WriteString(s)
	return b.String()
}

// escapeBytes prints NUL and bytes of the upper half in octal, and doubles backslashes;
// unlike the text form of bytea it leaves control characters alone.
func escapeBytes(s string) string {
	var b strings.Builder
	for i := range len(s) {
		switch c := s[i]; {
		case c == 0 || c >= 0x80:
			b.Write([]byte{'\\', '0' + c>>6, '0' + c>>3&7, '0' + c&7})
		case c == '\\':
			b.WriteString(`\\`)
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}

func decode(_ *Call, text, format Value) (Value, error) {
	switch strings.ToLower(format.Str()) {
	case "hex":
		s, err := datum.ParseBytea(`\x` + text.Str())
		return datum.String(s), err
	case "base64":
		return decodeBase64(text.Str())
	case "escape":
		s, err := datum.ParseEscaped(text.Str())
		return datum.String(s), err
	}
	return Value{}, unknownEncoding(format.Str())
}

func decodeBase64(s string) (Value, error) {
	compact := strings.Map(func(r rune) rune {
		if strings.ContainsRune(" \t\n\r", r) {
			return -1
		}
		return r
	}, s)
	raw, err := base64.StdEncoding.Strict().DecodeString(compact)
	if err == nil {
		return datum.Bytes(raw), nil
	}
	for _, r := range compact {
		if !strings.ContainsRune("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=", r) {
			return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "invalid symbol \"%c\" found while decoding base64 sequence", r)
		}
	}
	if strings.Contains(strings.TrimRight(compact, "="), "=") {
		return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "unexpected \"=\" while decoding base64 sequence")
	}
	return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "invalid base64 end sequence").
		WithHint("Input data is missing padding, is truncated, or is otherwise corrupted.")
}

func digest(sum func([]byte) []byte) Fn1 {
	return func(_ *Call, v Value) (Value, error) { return datum.Bytes(sum(v.Bytes())), nil }
}

func trimLeftBytes(s, cut string) string {
	for len(s) > 0 && strings.IndexByte(cut, s[0]) >= 0 {
		s = s[1:]
	}
	return s
}

func trimRightBytes(s, cut string) string {
	for len(s) > 0 && strings.IndexByte(cut, s[len(s)-1]) >= 0 {
		s = s[:len(s)-1]
	}
	return s
}

func byteaFunctions() map[string]any {
	return map[string]any{
		"byteacat": Fn2(textCat), "byteaoctetlen": int1(octetLength), "bytea_substr": Fn3(byteaSubstr),
		"bytea_substr_no_len": Fn2(byteaSubstrRest), "byteapos": Fn2(byteaPos),
		"byteaoverlay": FnN(byteaOverlay), "byteaoverlay_no_len": FnN(byteaOverlay),
		"byteaGetByte": Fn2(getByte), "byteaSetByte": Fn3(setByte), "byteaGetBit": Fn2(getBit), "byteaSetBit": Fn3(setBit),
		"bytea_bit_count": int1(bitCount),
		"binary_encode":   Fn2(encode), "binary_decode": Fn2(decode),
		"sha224_bytea": digest(func(b []byte) []byte { s := sha256.Sum224(b); return s[:] }),
		"sha256_bytea": digest(func(b []byte) []byte { s := sha256.Sum256(b); return s[:] }),
		"sha384_bytea": digest(func(b []byte) []byte { s := sha512.Sum384(b); return s[:] }),
		"sha512_bytea": digest(func(b []byte) []byte { s := sha512.Sum512(b); return s[:] }),
		"byteatrim":    trimmer(func(s, cut string) string { return trimRightBytes(trimLeftBytes(s, cut), cut) }),
		"bytealtrim":   trimmer(trimLeftBytes), "byteartrim": trimmer(trimRightBytes),
	}
}
