package datum

import (
	_ "embed"
	"strings"
	"sync"
	"time"
)

// abbreviations.txt has PostgreSQL's default abbreviations of zones. Each line has an offset or a zone's name, followed
// by the abbreviations that stand for it.
//
//go:embed abbreviations.txt
var abbreviationList string

var abbreviations = sync.OnceValue(func() map[string]*time.Location {
	list := map[string]*time.Location{"msk": msk}
	for line := range strings.Lines(abbreviationList) {
		words := strings.Fields(line)
		seconds, isOffset := scanOffset(words[0])
		for _, name := range words[1:] {
			if isOffset {
				list[name] = time.FixedZone(strings.ToUpper(name), seconds)
			} else if loc, ok := namedZone(words[0]); ok {
				list[name] = loc
			}
		}
	}
	list["utc"] = time.UTC
	return list
})

// abbreviation finds a zone by its abbreviation, in lower case.
func abbreviation(name string) (*time.Location, bool) {
	loc, ok := abbreviations()[name]
	return loc, ok
}

// msk is Moscow's standard time. It is the only abbreviation whose offset has changed over time and that the tz
// database knows, so ZoneOffset looks up MSK's historical offsets in the zone Europe/Moscow.
var msk = time.FixedZone("MSK", 3*3600)

var moscow = sync.OnceValue(func() *time.Location {
	loc, _ := namedZone("Europe/Moscow") // package tzdata has it
	return loc
})

// mskOffset returns the offset of MSK at time t, or its last offset before t if MSK was not in use then.
func mskOffset(t time.Time) int {
	for t = t.In(moscow()); ; {
		name, offset := t.Zone()
		if name == "MSK" {
			return offset
		}
		from, _ := t.ZoneBounds()
		if from.IsZero() { // t is earlier than the first use of MSK
			return 3 * 3600
		}
		t = from.Add(-time.Second)
	}
}
