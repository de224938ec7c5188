package datum

// validJSON checks a text for type json. If the fast scan rejects the text, the full parser runs to produce
// PostgreSQL's error.
func validJSON(s string) error {
	scan := jsonScan{text: s}
	if scan.document() {
		return nil
	}
	_, err := ParseRawJSON(s)
	return err
}

// KindOfJSON checks a text without building its tree, and returns the kind of its outermost value.
func KindOfJSON(s string) (kind JSONKind, valid bool) {
	scan := jsonScan{text: s}
	if !scan.document() {
		return 0, false
	}
	switch s[scan.space(0)] {
	case '{':
		return JSONObject, true
	case '[':
		return JSONArray, true
	case '"':
		return JSONString, true
	case 't', 'f':
		return JSONBool, true
	case 'n':
		return JSONNull, true
	}
	return JSONNumber, true
}

// ScanMember finds a member of a JSON object without building a tree, and validates the whole text as it goes. If a
// key occurs twice, the last one counts.
//
// plain is false if the text is invalid, or needs the full parser because it has an escape, or a number that may overflow
// a numeric. The other results then have no meaning.
func ScanMember(s, key string) (raw string, found, plain bool) {
	scan := jsonScan{text: s, key: key, sought: true}
	plain = scan.document() && !scan.special
	return scan.raw, scan.found, plain
}

// jsonScan goes over a JSON text once. Its methods take and return positions in the text; -1
// says that it is not valid.
type jsonScan struct {
	text    string
	special bool // the text has an escape or an unusual number, and needs the full parser
	// sought is true while the members of the outermost object are compared with key.
	sought bool
	key    string
	raw    string
	found  bool
}

func (j *jsonScan) document() bool {
	at := j.value(j.space(0), 0)
	return at >= 0 && j.space(at) == len(j.text)
}

func (j *jsonScan) space(at int) int {
	for at < len(j.text) {
		switch j.text[at] {
		case ' ', '\t', '\n', '\r':
			at++
		default:
			return at
		}
	}
	return at
}

func (j *jsonScan) value(at, depth int) int {
	if at >= len(j.text) || depth > maxJSONDepth {
		return -1
	}
	switch c := j.text[at]; c {
	case '"':
		return j.str(at)
	case '{':
		return j.object(at, depth)
	case '[':
		return j.array(at, depth)
	case 't':
		return j.word(at, "true")
	case 'f':
		return j.word(at, "false")
	case 'n':
		return j.word(at, "null")
	}
	return j.number(at)
}

func (j *jsonScan) word(at int, word string) int {
	if end := at + len(word); end <= len(j.text) && j.text[at:end] == word {
		return end
	}
	return -1
}

func (j *jsonScan) object(at, depth int) int {
	sought := j.sought
	j.sought = false // nested objects are not searched for the key
	at = j.space(at + 1)
	if j.is(at, '}') {
		return at + 1
	}
	for j.is(at, '"') {
		key := at
		if at = j.str(at); at < 0 {
			return -1
		}
		match := sought && j.text[key+1:at-1] == j.key
		if at = j.space(at); !j.is(at, ':') {
			return -1
		}
		start := j.space(at + 1)
		if at = j.value(start, depth+1); at < 0 {
			return -1
		}
		if match {
			j.raw, j.found = j.text[start:at], true
		}
		switch at = j.space(at); {
		case j.is(at, '}'):
			return at + 1
		case !j.is(at, ','):
			return -1
		}
		at = j.space(at + 1)
	}
	return -1
}

func (j *jsonScan) array(at, depth int) int {
	j.sought = false
	at = j.space(at + 1)
	if j.is(at, ']') {
		return at + 1
	}
	for {
		if at = j.value(at, depth+1); at < 0 {
			return -1
		}
		switch at = j.space(at); {
		case j.is(at, ']'):
			return at + 1
		case !j.is(at, ','):
			return -1
		}
		at = j.space(at + 1)
	}
}

func (j *jsonScan) is(at int, c byte) bool { return at < len(j.text) && j.text[at] == c }

// str skips the string whose opening quote is at position at. An escape marks the text as special, since a key would
// have to be unescaped before it is compared.
func (j *jsonScan) str(at int) int {
	for at++; at < len(j.text); at++ {
		switch c := j.text[at]; {
		case c == '"':
			return at + 1
		case c == '\\':
			j.special = true
			if at = j.escape(at + 1); at < 0 {
				return -1
			}
		case c < 0x20:
			return -1
		}
	}
	return -1
}

// escape returns the position of the last character of an escape.
func (j *jsonScan) escape(at int) int {
	if at >= len(j.text) {
		return -1
	}
	switch j.text[at] {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		return at
	case 'u':
		for n := 1; n <= 4; n++ {
			if at+n >= len(j.text) || !isHexDigit(j.text[at+n]) {
				return -1
			}
		}
		return at + 4
	}
	return -1
}

func isHexDigit(c byte) bool {
	return isDigit(c) || c >= 'a' && c <= 'f' || c >= 'A' && c <= 'F'
}

// maxPlainNumber is a length up to which a number without an exponent surely fits into a numeric.
const maxPlainNumber = 1000

func (j *jsonScan) number(at int) int {
	start := at
	for at < len(j.text) && isNumberByte(j.text[at]) {
		if c := j.text[at]; c == 'e' || c == 'E' {
			j.special = true
		}
		at++
	}
	if !validNumber(j.text[start:at]) {
		return -1
	}
	j.special = j.special || at-start > maxPlainNumber
	return at
}

func isNumberByte(c byte) bool {
	return isDigit(c) || c == '-' || c == '+' || c == '.' || c == 'e' || c == 'E'
}
