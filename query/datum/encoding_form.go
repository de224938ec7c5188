package datum

// form describes the valid non-ASCII characters of an encoding. Each string describes one kind of character, as a sequence
// of byte pairs. The i-th pair is the lowest and the highest valid value of the character's i-th byte.
type form []string

// never is an empty range, which no byte matches. A kind of character that contains it is always invalid, and is listed
// only so that an error message shows the right number of bytes.
const never = "\xff\x00"

var (
	formByte      = form{"\x80\xff"}
	formTwoBytes  = form{"\x80\xff\x01\xff"}
	formShiftJIS  = form{"\xa1\xdf", "\x81\x9f\x40\x7e", "\x81\x9f\x80\xfc", "\xe0\xfc\x40\x7e", "\xe0\xfc\x80\xfc"}
	formKorean    = form{"\xa1\xfe\xa1\xfe", "\x8f\x8f" + never + never}
	formChinese   = form{"\xa1\xfe\xa1\xfe", "\x8e\x8f" + never + never}
	formJapanese  = form{"\xa1\xfe\xa1\xfe", "\x8e\x8e\xa1\xdf", "\x8f\x8f\xa1\xfe\xa1\xfe"}
	formTaiwanese = form{"\x80\x8d\xa1\xfe", "\x90\xff\xa1\xfe", "\x8e\x8e\xa1\xa7\xa1\xfe\xa1\xfe", "\x8f\x8f" + never + never}
	formJohab     = form{"\x80\x8e\xa1\xfe", "\x90\xff\xa1\xfe", "\x8f\x8f\xa1\xfe\xa1\xfe"}
	formGB18030   = form{"\x80\xff\x30\x39" + never + never, "\x80\xff" + never,
		"\x81\xfe\x30\x39\x81\xfe\x30\x39", "\x81\xfe\x40\x7e", "\x81\xfe\x80\xfe"}
)

// next checks the first character of text. For an incomplete or invalid character, it returns the size that the
// leading bytes announce.
func (f form) next(text []byte) (size int, ok bool) {
	size, most := 2, 0
	for _, kind := range f {
		n := agreeing(text, kind)
		if 2*n == len(kind) {
			return n, true
		}
		if n > 0 && n >= most {
			size, most = len(kind)/2, n
		}
	}
	return size, false
}

// agreeing returns how many leading bytes of text are valid for one kind of character.
func agreeing(text []byte, kind string) int {
	n := 0
	for n < len(text) && 2*n < len(kind) && text[n] >= kind[2*n] && text[n] <= kind[2*n+1] {
		n++
	}
	return n
}
