package builtins

import (
	"crypto/md5"
	"encoding/hex"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

func textLength(v Value) int64  { return int64(utf8.RuneCountInString(v.Str())) }
func octetLength(v Value) int64 { return int64(len(v.Str())) }

func bitLength(v Value) int64 { return 8 * octetLength(v) }

// bpcharLength does not count the padding.
func bpcharLength(v Value) int64 {
	return int64(utf8.RuneCountInString(strings.TrimRight(v.Str(), " ")))
}

func textCat(_ *Call, a, b Value) (Value, error) {
	if len(a.Str())+len(b.Str()) > datum.MaxText {
		return Value{}, datum.ErrTooLong()
	}
	return datum.String(a.Str() + b.Str()), nil
}

// textFrom returns the characters of s from position start on. Positions count from 1. If start is less than 1,
// textFrom returns all of s.
func textFrom(s string, start int64) string { return s[datum.ByteOffset(s, int(max(start-1, 0))):] }

func textSubstr(_ *Call, s, start, n Value) (Value, error) {
	if n.Int() < 0 {
		return Value{}, pgerror.Newf(pgerrcode.SubstringError, "negative substring length not allowed")
	}
	rest := textFrom(s.Str(), start.Int())
	if count := start.Int() + n.Int() - max(start.Int(), 1); count < int64(len(rest)) {
		rest = rest[:datum.ByteOffset(rest, int(max(count, 0)))]
	}
	return datum.String(rest), nil
}

func textSubstrRest(_ *Call, s, start Value) (Value, error) {
	return datum.String(textFrom(s.Str(), start.Int())), nil
}

// overlaid returns the positions that overlay replaces. length is that of the replacement.
func overlaid(v []Value, length int) (start, end int64, err error) {
	start, end = v[2].Int(), v[2].Int()+int64(length)
	if len(v) > 3 {
		end = start + v[3].Int()
	}
	if start <= 0 {
		err = pgerror.Newf(pgerrcode.SubstringError, "negative substring length not allowed")
	} else if end > math.MaxInt32 {
		err = pgerror.Newf(pgerrcode.NumericValueOutOfRange, "integer out of range")
	}
	return start, end, err
}

func textOverlay(_ *Call, v []Value) (Value, error) {
	s, with := v[0].Str(), v[1].Str()
	start, end, err := overlaid(v, utf8.RuneCountInString(with))
	if err != nil {
		return Value{}, err
	}
	return datum.String(s[:datum.ByteOffset(s, min(int(start-1), len(s)))] + with + textFrom(s, end)), nil
}

// textPos returns the position of sub in s, in characters, or 0 if s does not contain sub.
func textPos(_ *Call, s, sub Value) (Value, error) {
	i := strings.Index(s.Str(), sub.Str())
	if i < 0 {
		return datum.Int(0), nil
	}
	return datum.Int(int64(utf8.RuneCountInString(s.Str()[:i])) + 1), nil
}

// pad fills s up to n characters with fill, or cuts it.
func pad(c *Call, s string, n int64, fill string, left bool) (Value, error) {
	n = max(n, 0)
	if n > datum.MaxText {
		return Value{}, datum.ErrTooLong()
	}
	have := int64(utf8.RuneCountInString(s))
	if have >= n {
		return datum.String(s[:datum.ByteOffset(s, int(n))]), nil
	}
	if fill == "" {
		return datum.String(s), nil
	}
	runes := int64(utf8.RuneCountInString(fill))
	whole, part := int((n-have)/runes), fill[:datum.ByteOffset(fill, int((n-have)%runes))]
	b := datum.TextBuilder{Codec: c.Codec}
	b.Grow(len(s) + whole*len(fill) + len(part))
	if !left {
		b.Add(s)
	}
	b.Repeat(fill, whole)
	b.Add(part)
	if left {
		b.Add(s)
	}
	return b.Value()
}

func padding(left bool) Fn3 {
	return func(c *Call, s, n, fill Value) (Value, error) { return pad(c, s.Str(), n.Int(), fill.Str(), left) }
}

func padSpaces(left bool) Fn2 {
	return func(c *Call, s, n Value) (Value, error) { return pad(c, s.Str(), n.Int(), " ", left) }
}

func repeatText(c *Call, s, n Value) (Value, error) {
	count := max(n.Int(), 0) // an int4
	return c.Codec.BuildText(count*octetLength(s), func() string { return strings.Repeat(s.Str(), int(count)) })
}

func replaceText(c *Call, s, from, to Value) (Value, error) {
	if from.Str() == "" {
		return s, nil
	}
	length := octetLength(s) + int64(strings.Count(s.Str(), from.Str()))*(octetLength(to)-octetLength(from))
	return c.Codec.BuildText(length, func() string { return strings.ReplaceAll(s.Str(), from.Str(), to.Str()) })
}

func reverseText(s string) string {
	var b strings.Builder
	b.Grow(len(s))
	for s != "" {
		r, size := utf8.DecodeLastRuneInString(s)
		b.WriteRune(r)
		s = s[:len(s)-size]
	}
	return b.String()
}

// initcap capitalizes the first letter of each run of letters and digits.
func initcap(s string) string {
	inWord := false
	return strings.Map(func(r rune) rune {
		alnum := unicode.IsLetter(r) || unicode.IsDigit(r)
		defer func() { inWord = alnum }()
		if inWord {
			return unicode.ToLower(r)
		}
		return unicode.ToUpper(r)
	}, s)
}

func asciiCode(v Value) int64 {
	if v.Str() == "" {
		return 0
	}
	r, _ := utf8.DecodeRuneInString(v.Str())
	return int64(r)
}

func chr(_ *Call, v Value) (Value, error) {
	switch n := v.Int(); {
	case n < 0:
		return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "character number must be positive")
	case n == 0:
		return Value{}, pgerror.Newf(pgerrcode.ProgramLimitExceeded, "null character not permitted")
	case n > utf8.MaxRune:
		return Value{}, pgerror.Newf(pgerrcode.ProgramLimitExceeded, "requested character too large for encoding: %d", n)
	case !utf8.ValidRune(rune(n)):
		return Value{}, pgerror.Newf(pgerrcode.ProgramLimitExceeded, "requested character not valid for encoding: %d", n)
	}
	return datum.String(string(rune(v.Int()))), nil
}

// leftText and rightText return the first or the last n characters. For a negative n, they return all characters
// except -n at the other end.
func leftText(_ *Call, s, n Value) (Value, error) {
	count := n.Int()
	if count < 0 {
		count += textLength(s)
	}
	return datum.String(s.Str()[:datum.ByteOffset(s.Str(), int(max(count, 0)))]), nil
}

func rightText(_ *Call, s, n Value) (Value, error) {
	skip := -n.Int()
	if n.Int() >= 0 {
		skip += textLength(s)
	}
	return datum.String(s.Str()[datum.ByteOffset(s.Str(), int(max(skip, 0))):]), nil
}

func splitPart(_ *Call, s, sep, n Value) (Value, error) {
	if n.Int() == 0 {
		return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "field position must not be zero")
	}
	parts, count := slices.Values([]string{s.Str()}), int64(1)
	if sep.Str() != "" {
		parts, count = strings.SplitSeq(s.Str(), sep.Str()), int64(strings.Count(s.Str(), sep.Str()))+1
	}
	skip := n.Int() - 1
	if n.Int() < 0 {
		skip = count + n.Int()
	}
	for part := range parts {
		if skip == 0 {
			return datum.String(part), nil
		}
		skip--
	}
	return datum.String(""), nil
}

func translate(_ *Call, s, from, to Value) (Value, error) {
	src, dst := []rune(from.Str()), []rune(to.Str())
	return datum.String(strings.Map(func(r rune) rune {
		switch i := slices.Index(src, r); {
		case i < 0:
			return r
		case i < len(dst):
			return dst[i]
		}
		return -1
	}, s.Str())), nil
}

// concat joins the text forms of its arguments; nulls are left out.
func concat(c *Call, v []Value) (Value, error) { return joined(c, "", v, 0) }

func concatWS(c *Call, v []Value) (Value, error) {
	if v[0].IsNull() {
		return Value{}, nil
	}
	return joined(c, v[0].Str(), v, 1)
}

func joined(c *Call, sep string, v []Value, skip int) (Value, error) {
	b := datum.TextBuilder{Codec: c.Codec}
	first := true
	for i := skip; i < len(v); i++ {
		if v[i].IsNull() {
			continue
		}
		if !first {
			b.Add(sep)
		}
		first = false
		b.Add(c.Codec.Text(c.Types[i], v[i]))
		if b.Err() != nil {
			break
		}
	}
	return b.Value()
}

// quoteLiteralText implements quote_literal. It uses the escape string syntax, with the prefix E, if s has
// backslashes.
func quoteLiteralText(s string) string {
	q := datum.QuoteLiteral(s)
	if strings.Contains(s, `\`) {
		return "E" + strings.ReplaceAll(q, `\`, `\\`)
	}
	return q
}

func trimmer(trim func(s, cut string) string) Fn2 {
	return func(_ *Call, s, cut Value) (Value, error) { return datum.String(trim(s.Str(), cut.Str())), nil }
}

func spaceTrimmer(trim func(s, cut string) string) Fn1 {
	return text1(func(s string) string { return trim(s, " ") })
}

func md5Text(_ *Call, v Value) (Value, error) {
	sum := md5.Sum(v.Bytes())
	return datum.String(hex.EncodeToString(sum[:])), nil
}

// ofOther implements || for a text and a value of another type, which it first casts to text.
func ofOther(c *Call, a, b Value) (Value, error) {
	return textCat(c, castToText(c, c.Types[0], a), castToText(c, c.Types[1], b))
}

// castToText implements the cast ::text. For bool, char(n) and inet, its result differs from that of the type's output
// function.
func castToText(c *Call, t OID, v Value) Value {
	switch t {
	case datum.BoolOID:
		return datum.String(strconv.FormatBool(v.Bool()))
	case datum.InetOID:
		return datum.String(c.Codec.Text(datum.CIDROID, v)) // always with the mask
	case datum.BPCharOID:
		return datum.String(strings.TrimRight(v.Str(), " "))
	}
	return datum.String(c.Codec.Text(t, v))
}

// charText converts a "char" to a text. The zero byte becomes the empty text.
func charText(c *Call, v Value) (Value, error) {
	return datum.String(strings.Trim(c.Codec.Text(datum.CharOID, v), "\x00")), nil
}

// fitText implements the cast to char(n) or varchar(n). The cast's arguments are a text, a type modifier, and a flag
// that says whether the cast is explicit.
func fitText(t OID) FnN {
	return func(c *Call, v []Value) (Value, error) {
		if n := v[1].Int(); n >= 4 {
			return c.Codec.Fit(v[0], t, int32(n), v[2].Bool())
		}
		return v[0], nil
	}
}

func textFunctions() map[string]any {
	trimSpaces := text1(func(s string) string { return strings.TrimRight(s, " ") })
	toName := text1(datum.TruncateName)
	return map[string]any{
		"textcat": Fn2(textCat), "textlen": int1(textLength), "bpcharlen": int1(bpcharLength),
		"bit_length(text)": int1(bitLength), "bit_length(bytea)": int1(bitLength),
		"textoctetlen": int1(octetLength), "bpcharoctetlen": int1(octetLength),
		"text_substr": Fn3(textSubstr), "text_substr_no_len": Fn2(textSubstrRest),
		"textoverlay": FnN(textOverlay), "textoverlay_no_len": FnN(textOverlay),
		"textpos": Fn2(textPos), "lower": text1(strings.ToLower), "upper": text1(strings.ToUpper), "initcap": text1(initcap),
		"btrim": trimmer(strings.Trim), "ltrim": trimmer(strings.TrimLeft), "rtrim": trimmer(strings.TrimRight),
		"btrim1": spaceTrimmer(strings.Trim), "ltrim1": spaceTrimmer(strings.TrimLeft), "rtrim1": trimSpaces,
		"lpad": padding(true), "rpad": padding(false),
		"lpad(text,int4)": padSpaces(true), "rpad(text,int4)": padSpaces(false),
		"repeat": Fn2(repeatText), "replace_text": Fn3(replaceText), "text_reverse": text1(reverseText),
		"ascii": int1(asciiCode), "chr": Fn1(chr), "text_left": Fn2(leftText), "text_right": Fn2(rightText),
		"split_part": Fn3(splitPart), "translate": Fn3(translate),
		"text_starts_with": bool2(func(a, b Value) bool { return strings.HasPrefix(a.Str(), b.Str()) }),
		"text_concat":      FnN(concat), "text_concat_ws": FnN(concatWS),
		"quote_ident": text1(datum.QuoteIdent), "quote_literal": text1(quoteLiteralText),
		"quote_nullable": Fn1(quoteAny),
		"md5_text":       Fn1(md5Text), "md5_bytea": Fn1(md5Text),
		"textanycat(text,anynonarray)": Fn2(ofOther), "anytextcat(anynonarray,text)": Fn2(ofOther),
		"text_name": toName, "bpchar_name": text1(func(s string) string { return datum.TruncateName(strings.TrimRight(s, " ")) }),
		"name_text": Fn1(same), "name_bpchar": Fn1(same), "char_text": Fn1(charText), "char_bpchar": Fn1(charText),
		"text_char": Fn1(func(_ *Call, v Value) (Value, error) { return datum.ParseChar(v.Str()), nil }),
		"bpchar":    fitText(datum.BPCharOID), "varchar": fitText(datum.VarcharOID),
		"chartoi4": Fn1(func(_ *Call, v Value) (Value, error) {
			if v.Str() == "" {
				return datum.Int(0), nil
			}
			return datum.Int(int64(int8(v.Str()[0]))), nil
		}),
		"textlike": like(false, false), "textnlike": like(false, true), "namelike": like(false, false), "namenlike": like(false, true),
		"bpcharlike": like(false, false), "bpcharnlike": like(false, true),
		"texticlike": like(true, false), "texticnlike": like(true, true),
		"nameiclike": like(true, false), "nameicnlike": like(true, true),
		"bpchariclike": like(true, false), "bpcharicnlike": like(true, true),
		"bytealike": byteaLike(false), "byteanlike": byteaLike(true),
		"like_escape": Fn2(likeEscape), "like_escape_bytea": Fn2(likeEscape),
		"text_larger":  Fn2(func(_ *Call, a, b Value) (Value, error) { return datum.String(max(a.Str(), b.Str())), nil }),
		"text_smaller": Fn2(func(_ *Call, a, b Value) (Value, error) { return datum.String(min(a.Str(), b.Str())), nil }),
	}
}
