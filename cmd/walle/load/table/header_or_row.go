package table

import (
	"regexp"
	"slices"
	"strings"
)

// Without the columns of a stream, only the file can show that its first record is a header. That record is taken for one
// if no field looks like a value (firstValue), and some field looks like a name (showsNames).

// recordShape matches values that are no numbers or dates, but name no column either.
var recordShape = regexp.MustCompile(`(?i)^([^@\s]+@[^@\s]+\.[a-z]+|https?://\S+|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|true|false)$`)

// firstValue returns the index of a field which shows that a record is a row and not the header, or -1. Besides numbers
// and dates, these are texts that recur in their column, and addresses or the like above others of their kind.
func firstValue(header candidate, rest []candidate) int {
	if i := slices.IndexFunc(header.cells, isValue); i >= 0 {
		return i
	}
	same := func(a, b cell) bool { return a.text == b.text }
	recurs := make([]int, len(header.cells))
	for _, r := range rest {
		if len(r.cells) != len(header.cells) || slices.EqualFunc(r.cells, header.cells, same) { // as in joined files
			continue
		}
		for i, c := range header.cells {
			if recordShape.MatchString(c.text) && recordShape.MatchString(r.cells[i].text) {
				return i
			}
			if !isBlank(c.text) && same(c, r.cells[i]) {
				recurs[i]++
			}
		}
	}
	first := slices.IndexFunc(recurs, func(n int) bool { return n > 0 })
	recurring := slices.DeleteFunc(recurs, func(n int) bool { return n == 0 })
	if len(recurring) == 1 && recurring[0] == 1 && len(header.cells) > 2 { // one value may equal a name by chance
		return -1
	}
	return first
}

// showsNames reports whether something sets a record apart from the rows below it.
func (f *file) showsNames(header candidate, rest []candidate) bool {
	if isAboveRowNumbers(header, rest) || isLettered(header.cells) {
		return true
	}
	for i, c := range header.cells {
		var values []string
		for _, r := range rest {
			isRepeat := slices.EqualFunc(r.cells, header.cells, func(a, b cell) bool { return a.text == b.text })
			if i < len(r.cells) && !isRepeat && !f.isAbsent(r.cells[i]) {
				values = append(values, strings.TrimSpace(r.cells[i].text))
			}
		}
		if !f.isAbsent(c) && standsOut(strings.TrimSpace(c.text), values) {
			return true
		}
	}
	return false
}

// isAboveRowNumbers reports whether a record begins like a header of R or pandas, with no name for the rows' numbers.
func isAboveRowNumbers(header candidate, rest []candidate) bool {
	return isBlank(header.cells[0].text) && len(rest) > 0 && (rest[0].cells[0].text == "0" || rest[0].cells[0].text == "1")
}

// isLettered reports whether the fields are letters that commonly stand for names, such as a, b and c.
func isLettered(cells []cell) bool {
	letters := ""
	for _, c := range cells {
		letters += strings.ToLower(strings.TrimSpace(c.text)) + ","
	}
	return slices.ContainsFunc([]string{"a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q,r,s,t,u,v,w,x,y,z,", "x,y,z,", "k,v,"},
		func(series string) bool { return strings.HasPrefix(series, letters) })
}

var placeholder = regexp.MustCompile(`(?i)^\s*(-+|\?|#?n/?a|nan|null|none|unknown|\\N)\s*$`)

// isAbsent reports whether a field only stands in for a value, as it may in any column.
func (f *file) isAbsent(c cell) bool { return f.isMissing(c) || placeholder.MatchString(c.text) }

// standsOut reports whether a text is unlike the values of its column.
func standsOut(text string, values []string) bool {
	count := func(has func(string) bool) (n int) {
		for _, v := range values {
			if has(v) {
				n++
			}
		}
		return n
	}
	isTyped := func(v string) bool { return isValue(cell{text: v}) || recordShape.MatchString(v) }
	if !isTyped(text) && 2*count(isTyped) > len(values) {
		return true
	}
	for _, isName := range []func(string) bool{commonName.MatchString, nameShape.MatchString} {
		if isName(text) && 2*count(isName) <= len(values) {
			return true
		}
	}
	for _, t := range traits {
		if len(values) >= t.rows && !t.MatchString(text) && count(t.MatchString) == len(values) {
			return true
		}
	}
	// A column of categories repeats each of its few values, so a row would hardly have a new one.
	distinct := slices.Compact(slices.Sorted(slices.Values(values)))
	return len(values) >= 8 && 4*len(distinct) <= len(values) && !slices.Contains(distinct, text)
}

// traits set a text apart if it lacks one that all values have. rows is how many values make that more than chance.
var traits = []struct {
	*regexp.Regexp
	rows int
}{
	{regexp.MustCompile(`^\p{Lu}`), 1},
	{regexp.MustCompile(`^\p{Ll}`), 1},
	{regexp.MustCompile(`^\P{Ll}*$`), 2},
	{regexp.MustCompile(`\p{Ll}`), 2},
	{regexp.MustCompile(`^[\[{]`), 1},
	{regexp.MustCompile(`\d`), 2},
	{regexp.MustCompile(`[/:.]`), 4},
	{regexp.MustCompile(`\s`), 8},
}

// nameShape matches what programs and forms call their columns: firstName, order_id, Order ID, col1, Why? [Price].
var nameShape = regexp.MustCompile(`^\p{Ll}+\p{Lu}\p{Ll}+$|\pL\?$|. \[\pL+\]$|` +
	`(?i:^\pL+(_\pL+)+$|\pL[ _-](id|name|date|type|code|number)$|^(col|column|field) ?\d+$)`)

// commonName matches frequent names of columns that are rare as values.
var commonName = regexp.MustCompile(`(?i)^(` + strings.Join(strings.Fields(`
	id key value name firstname lastname surname username title label type kind category class group status state code tag
	text data message description comment note subject body content summary question answer word term definition translation
	date time city town country region address street location email phone url path file host language source target
	user author owner customer company department team role product item brand model colou?r size level action event
	src dst parent child prompt completion instruction input output review sentiment feature price amount currency
	login password employee manager artist album genre species
	vorname nachname stadt ort titel beschreibung kunde nom prénom ville pays nombre apellido ciudad país nome città cidade
	naam имя название город 姓名 名称 名前`), "|") + `)s?$`)
