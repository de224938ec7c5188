package datum

import (
	"strings"
	"sync"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
)

// Encoding is one of PostgreSQL's character encodings. WALLE keeps all texts in UTF-8, but a client or a bytea may use
// another encoding.
type Encoding struct {
	Name   string
	Number int    // for pg_encoding_to_char
	also   string // its other names, reduced to letters and digits
	form   form   // nil: nothing is converted

	conversion func() *pgdata.Conversion // loaded at first use
}

// Converts says whether text in this encoding has to be converted. In SQL_ASCII it is
// left as it is.
func (e *Encoding) Converts() bool { return e.form != nil }

// MaxBytes is how many bytes a character may have.
func (e *Encoding) MaxBytes() int {
	if e.Name == "UTF8" || e.Name == mule {
		return 4
	}
	most := 1
	for _, kind := range e.form {
		most = max(most, len(kind)/2)
	}
	return most
}

// encodings are in the order of PostgreSQL's numbers.
var encodings = numbered([]*Encoding{
	{Name: "SQL_ASCII"},
	{Name: "EUC_JP", form: formJapanese},
	{Name: "EUC_CN", form: formChinese},
	{Name: "EUC_KR", form: formKorean},
	{Name: "EUC_TW", form: formTaiwanese},
	{Name: "EUC_JIS_2004", form: formJapanese},
	{Name: "UTF8", also: "unicode"},
	{Name: mule},
	{Name: "LATIN1", also: "iso88591", form: formByte},
	{Name: "LATIN2", also: "iso88592", form: formByte},
	{Name: "LATIN3", also: "iso88593", form: formByte},
	{Name: "LATIN4", also: "iso88594", form: formByte},
	{Name: "LATIN5", also: "iso88599", form: formByte},
	{Name: "LATIN6", also: "iso885910", form: formByte},
	{Name: "LATIN7", also: "iso885913", form: formByte},
	{Name: "LATIN8", also: "iso885914", form: formByte},
	{Name: "LATIN9", also: "iso885915", form: formByte},
	{Name: "LATIN10", also: "iso885916", form: formByte},
	{Name: "WIN1256", also: "windows1256", form: formByte},
	{Name: "WIN1258", also: "windows1258 abc tcvn tcvn5712 vscii", form: formByte},
	{Name: "WIN866", also: "windows866 alt", form: formByte},
	{Name: "WIN874", also: "windows874", form: formByte},
	{Name: "KOI8R", also: "koi8", form: formByte},
	{Name: "WIN1251", also: "windows1251 win", form: formByte},
	{Name: "WIN1252", also: "windows1252", form: formByte},
	{Name: "ISO_8859_5", form: formByte},
	{Name: "ISO_8859_6", form: formByte},
	{Name: "ISO_8859_7", form: formByte},
	{Name: "ISO_8859_8", form: formByte},
	{Name: "WIN1250", also: "windows1250", form: formByte},
	{Name: "WIN1253", also: "windows1253", form: formByte},
	{Name: "WIN1254", also: "windows1254", form: formByte},
	{Name: "WIN1255", also: "windows1255", form: formByte},
	{Name: "WIN1257", also: "windows1257", form: formByte},
	{Name: "KOI8U", form: formByte},
	{Name: "SJIS", also: "mskanji shiftjis win932 windows932", form: formShiftJIS},
	{Name: "BIG5", also: "win950 windows950", form: formTwoBytes},
	{Name: "GBK", also: "win936 windows936", form: formTwoBytes},
	{Name: "UHC", also: "win949 windows949", form: formTwoBytes},
	{Name: "GB18030", form: formGB18030},
	{Name: "JOHAB", form: formJohab},
	{Name: "SHIFT_JIS_2004", form: formShiftJIS},
})

// mule is the one encoding that cannot be converted to UTF-8, in PostgreSQL or here.
const mule = "MULE_INTERNAL"

func numbered(list []*Encoding) []*Encoding {
	for n, e := range list {
		e.Number = n
		e.conversion = sync.OnceValue(func() *pgdata.Conversion { return loadConversion(e.Name) })
	}
	return list
}

// encodingsByName maps names to encodings. It has PostgreSQL's exact names, and also every name reduced to its letters
// and digits.
var encodingsByName = sync.OnceValue(func() map[string]*Encoding {
	names := make(map[string]*Encoding)
	for _, e := range encodings {
		names[e.Name], names[lettersAndDigits(e.Name)] = e, e
		for name := range strings.FieldsSeq(e.also) {
			names[name] = e
		}
	}
	return names
})

// FindEncoding returns the encoding with a name, or nil. It ignores all characters of the name except letters and
// digits.
func FindEncoding(name string) *Encoding {
	if len(name) > NameLen {
		return nil
	}
	names := encodingsByName()
	if e := names[name]; e != nil { // try the exact name first, since convert_from calls this for each row
		return e
	}
	return names[lettersAndDigits(name)]
}

// EncodingNumber returns PostgreSQL's encoding of that number, or nil.
func EncodingNumber(n int64) *Encoding {
	if n < 0 || n >= int64(len(encodings)) {
		return nil
	}
	return encodings[n]
}

// ClientEncoding is FindEncoding for the setting client_encoding.
func ClientEncoding(name string) (*Encoding, error) {
	e := FindEncoding(name)
	switch {
	case e == nil:
		return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "invalid value for parameter \"client_encoding\": \"%s\"", name)
	case e.Name == mule:
		return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "invalid value for parameter \"client_encoding\": \"%s\"", name).
			WithDetail("Conversion between %s and UTF8 is not supported.", e.Name)
	}
	return e, nil
}

func lettersAndDigits(name string) string {
	return strings.Map(func(c rune) rune {
		switch {
		case c >= 'A' && c <= 'Z':
			return c + 'a' - 'A'
		case c >= '0' && c <= '9', c >= 'a' && c <= 'z':
			return c
		}
		return -1
	}, name)
}
