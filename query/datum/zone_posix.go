package datum

import (
	"encoding/binary"
	"strings"
	"time"
)

// posixZone parses a zone in POSIX syntax, such as EST5, <+03>-03, EST5EDT or EST5EDT,M3.2.0,M11.1.0. Positive offsets
// are west of UTC. As in PostgreSQL, the names are arbitrary, so most texts with a number are accepted.
func posixZone(text string) (*time.Location, bool) {
	name, rest := posixName(text)
	offset, rest, ok := posixOffset(rest)
	if !ok {
		return nil, false
	}
	rule := "<" + name + ">" + offset
	if rest != "" {
		if name, rest = posixName(rest); name == "" {
			return nil, false
		}
		rule += "<" + name + ">"
		if offset, more, ok := posixOffset(rest); ok {
			rule, rest = rule+offset, more
		}
		if rest != "" && rest[0] != ',' && rest[0] != ';' {
			return nil, false
		}
		rule += strings.Replace(rest, ";", ",", 1)
	}
	return ruledZone(strings.ToUpper(text), rule)
}

func posixName(text string) (name, rest string) {
	if quoted, isQuoted := strings.CutPrefix(text, "<"); isQuoted {
		name, rest, _ = strings.Cut(quoted, ">")
		return name, rest
	}
	end := span(text, 0, func(c byte) bool { return !isDigit(c) && c != ',' && c != '-' && c != '+' })
	return text[:end], text[end:]
}

// posixOffset cuts off [+-]h[:m[:s]], of less than a week.
func posixOffset(text string) (offset, rest string, ok bool) {
	at := skipSign(text, 0)
	for i, end := range []int{7 * 24, 60, 60} {
		if i > 0 {
			if at == len(text) || text[at] != ':' {
				break
			}
			at++
		}
		digits := span(text, at, isDigit)
		if n, isNumber := smallInt(text[at:digits]); !isNumber || n >= end {
			return "", text, false
		}
		at = digits
	}
	return text[:at], text[at:], true
}

// ruledZone makes a Location from a POSIX rule. Package time accepts such a rule only at the end of a zone file, so
// this function builds a zone file with no transitions.
func ruledZone(name, rule string) (*time.Location, bool) {
	header := func(types, letters uint32) []byte {
		h := append([]byte("TZif2"), make([]byte, 15+4*4)...)
		return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(h, types), letters)
	}
	const noRule = "?"
	data := append(header(0, 0), header(1, 2)...)
	data = append(data, make([]byte, 6)...) // one offset, 0, with the name at 0
	data = append(data, noRule+"\x00\n"+rule+"\n"...)
	loc, err := time.LoadLocationFromTZData(name, data)
	if err != nil {
		return nil, false
	}
	found, _ := time.Unix(0, 0).In(loc).Zone()
	return loc, found != noRule
}
