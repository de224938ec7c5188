package datum

import (
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// A datetimeWord is a keyword, other than a zone, that may occur in a date or time.
type datetimeWord struct {
	is     wordKind
	number int // of a month
}

type wordKind uint8

const (
	_ wordKind = iota
	monthWord
	weekdayWord
	fillWord // at, on
	markWord // j or t, which marks the following number
	halfWord // am, pm
	eraWord
	summerWord
	nowWord // now
	dayWord // today, tomorrow, yesterday
	endWord
	zeroWord // allballs
)

var datetimeWords = func() map[string]datetimeWord {
	words := map[string]datetimeWord{"sept": {monthWord, 9}}
	for i, name := range MonthNames {
		name = strings.ToLower(name)
		words[name], words[name[:3]] = datetimeWord{monthWord, i + 1}, datetimeWord{monthWord, i + 1}
	}
	for _, name := range DayNames {
		name = strings.ToLower(name)
		words[name], words[name[:3]] = datetimeWord{is: weekdayWord}, datetimeWord{is: weekdayWord}
	}
	for is, list := range map[wordKind]string{
		weekdayWord: "tues weds thur thurs", fillWord: "at on", markWord: "j jd julian t", halfWord: "am pm", eraWord: "ad bc", summerWord: "dst",
		nowWord: "now", dayWord: "today tomorrow yesterday", endWord: "epoch infinity -infinity", zeroWord: "allballs",
	} {
		for word := range strings.FieldsSeq(list) {
			words[word] = datetimeWord{is: is}
		}
	}
	return words
}()

// takeWord reads a word. It tries a zone's abbreviation first, then the keywords, then a zone's full name.
func (r *datetimeReader) takeWord(i int, f datetimePart) (said, error) {
	if loc, ok := abbreviation(f.text); ok {
		r.zone = loc
		return saidZone, nil
	}
	word := datetimeWords[f.text]
	if r.clock && (word.is == monthWord || word.is == weekdayWord || word.is == dayWord || word.is == endWord) {
		return 0, r.bad()
	}
	switch word.is {
	case monthWord:
		return r.setMonth(word.number), nil
	case weekdayWord:
		return saidWeekday, nil
	case fillWord:
		return 0, nil
	case markWord:
		return 0, r.setMark(i, f.text)
	case halfWord:
		r.half = f.text
		return saidHalf, nil
	case eraWord:
		r.bc = f.text == "bc"
		return saidEra, nil
	case summerWord:
		return saidSummer, nil
	case nowWord, dayWord:
		return r.setNow(f.text), nil
	case endWord:
		r.end = f.text
		return saidEnd, nil
	case zeroWord:
		r.civil.Hour, r.civil.Minute, r.civil.Second, r.civil.Micros = 0, 0, 0, 0
		r.zone = time.UTC
		return saidClock | saidZone, nil
	}
	if !r.setZone(f.text) {
		return 0, r.bad()
	}
	return saidZone, nil
}

// setMonth sets a month that was given by its name. If an earlier number was taken for the month, that number becomes
// the day.
func (r *datetimeReader) setMonth(month int) said {
	found := saidMonth
	if r.have&saidMonth != 0 && !r.named && r.have&saidDay == 0 && r.civil.Month >= 1 && r.civil.Month <= 31 {
		r.civil.Day, found = r.civil.Month, saidDay
	}
	r.civil.Month, r.named = month, true
	return found
}

// setMark notes a j or t, which says what the next number is.
func (r *datetimeReader) setMark(i int, word string) error {
	r.next = word[0]
	if word != "t" {
		return nil
	}
	if !r.clock && r.have&saidDate != saidDate || i == len(r.parts)-1 {
		return r.bad()
	}
	if kind := r.parts[i+1].kind; kind != numberPart && kind != clockPart && kind != datePart {
		return r.bad()
	}
	return nil
}

// setNow sets what now, today, tomorrow and yesterday name: a time in the session's zone.
func (r *datetimeReader) setNow(word string) said {
	us := MicrosOf(r.codec.now())
	local := ToLocal(us, r.codec.style.Location)
	if word == "now" {
		offset, _ := ZoneOffset(us, r.codec.style.Location)
		r.civil, r.zone = CivilOf(local), time.FixedZone("", offset)
		if r.clock {
			return saidClock
		}
		return saidDate | saidClock | saidZone
	}
	switch word {
	case "tomorrow":
		local += MicrosPerDay
	case "yesterday":
		local -= MicrosPerDay
	}
	day := CivilOf(local)
	r.civil.Year, r.civil.Month, r.civil.Day = day.Year, day.Month, day.Day
	return saidDate
}

func (r *datetimeReader) setZone(name string) bool {
	loc, ok := namedZone(name)
	if !ok {
		loc, ok = posixZone(name)
	}
	r.zone, r.fullZone = loc, ok
	return ok
}

func (r *datetimeReader) setOffset(text string) error {
	if text == "" || text[0] != '+' && text[0] != '-' {
		return r.bad()
	}
	seconds, ok := scanOffset(text)
	if !ok {
		if strings.Trim(text[1:], "0123456789:") != "" {
			return r.bad()
		}
		return pgerror.Newf(pgerrcode.InvalidTimeZoneDisplacementValue, "time zone displacement out of range: \"%s\"", r.text)
	}
	r.zone = time.FixedZone("", seconds)
	return nil
}

// finish checks that the fields are consistent, after all of them have been read.
func (r *datetimeReader) finish() error {
	if err := r.finishDate(); err != nil {
		return err
	}
	if r.half != "" {
		if r.civil.Hour > 12 {
			return r.overflow()
		}
		r.civil.Hour %= 12
		if r.half == "pm" {
			r.civil.Hour += 12
		}
	}
	switch {
	case r.end != "":
		return nil
	case r.clock && r.have&saidClock == 0, !r.clock && r.have&saidDate != saidDate:
		return r.bad()
	case r.have&saidSummer != 0 && (r.zone == nil || r.fullZone):
		return r.bad()
	case r.have&saidSummer != 0:
		offset, _ := ZoneOffset(0, r.zone)
		r.zone = time.FixedZone("", offset+3600)
	case r.clock && r.fullZone && r.have&saidDate != saidDate && !fixed(r.zone):
		return r.bad() // the zone's offset depends on the date, which is missing
	}
	return r.checkClock()
}

// fixed says whether a zone has always had the same offset.
func fixed(zone *time.Location) bool {
	from, to := time.Unix(0, 0).In(zone).ZoneBounds()
	return from.IsZero() && to.IsZero()
}

func (r *datetimeReader) finishDate() error {
	c := &r.civil
	if r.have&saidYear != 0 && !r.julian {
		switch {
		case r.shortYear && !r.bc && c.Year < 70:
			c.Year += 2000
		case r.shortYear && !r.bc:
			c.Year += 1900
		case c.Year <= 0:
			return r.overflow()
		case r.bc:
			c.Year = 1 - c.Year
		}
	}
	if r.have&saidDayOfYear != 0 {
		c.Year, c.Month, c.Day = DateOf(DayNumber(c.Year, 1, 1) + int64(r.yearDay) - 1)
	}
	if r.have&saidMonth != 0 && (c.Month < 1 || c.Month > 12) || r.have&saidDay != 0 && (c.Day < 1 || c.Day > 31) {
		return r.wrongOrder()
	}
	if r.have&saidDate == saidDate && c.Day > DaysIn(c.Year, c.Month) {
		return r.overflow()
	}
	return nil
}
