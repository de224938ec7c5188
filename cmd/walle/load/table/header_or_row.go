package table

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// Without the columns of a stream, only the file itself can show that its first record is a header. A row that is
// mistaken for a header would be lost, whereas a refusal only makes the user add a flag. So no sign that a row can
// have by chance is enough on its own.

// isHeader reports whether a record is a header. It needs one field that is certainly a name, or a majority of fields
// that are likely names. Each field that recurs in its column, or that is data like the values below it, cancels one
// certain name.
func (f *file) isHeader(first candidate, rest []candidate) bool {
	rows := slices.DeleteFunc(slices.Clone(rest), func(r candidate) bool { // joined files repeat their header
		return slices.EqualFunc(r.cells, first.cells, func(a, b cell) bool { return a.text == b.text })
	})
	sure, likely := 0, 0
	for i, c := range first.cells {
		text, values := strings.TrimSpace(c.text), f.valuesOf(rows, i)
		aboveData := len(values) > 0 && count(values, isData) == len(values)
		switch {
		case f.isAbsent(c):
		case slices.Contains(values, text), isData(text) && slices.ContainsFunc(values, isData):
			sure--
		case 2*count(values, looksLikeName) > len(values) && !aboveData: // the values are names themselves
		case sureName.MatchString(text), aboveData && isSurelyAbove(text, values):
			sure++
		case looksLikeName(text), aboveData, isWrittenUnlike(text, values), areCategories(values):
			likely++
		}
	}
	mostlyLikely := likely >= 2 && 2*likely > len(first.cells) && sure == 0 && len(rows) == len(rest)
	return sure > 0 || mostlyLikely || isAboveRowNumbers(first, rest)
}

// isSurelyAbove reports whether a text cannot be one of the numbers, dates or other data below it. A column of dates often
// has words such as "never" or "pending", so above dates a word must also look like a name.
func isSurelyAbove(text string, data []string) bool {
	if strings.ContainsFunc(text, unicode.IsDigit) {
		return false
	}
	return !slices.ContainsFunc(data, dateShape.MatchString) || looksLikeName(text) || dateName.MatchString(text)
}

// dateName matches the usual names of date columns, even if such a name is only a part of a longer one.
var dateName = regexp.MustCompile(`(?i)datum|zeit|fecha|дата|время|日期|时间|日付|日時|date$|timestamp|(^|\PL)(` +
	`date|data|time|day|week|month|year|period|when|at|on|ts|dt|tag|monat|jour|mois|` +
	`created|updated|modified|born|birth(day)?|dob|since|until|start|end|due|deadline|expiry|expires)($|\PL)`)

func (f *file) valuesOf(rows []candidate, field int) (values []string) {
	for _, r := range rows {
		if field < len(r.cells) && !f.isAbsent(r.cells[field]) {
			values = append(values, strings.TrimSpace(r.cells[field].text))
		}
	}
	return values
}

func count(texts []string, has func(string) bool) int {
	return len(slices.DeleteFunc(slices.Clone(texts), func(text string) bool { return !has(text) }))
}

// isAboveRowNumbers reports whether a record begins like a header of R or pandas, with no name for the rows' numbers.
func isAboveRowNumbers(header candidate, rest []candidate) bool {
	return isBlank(header.cells[0].text) && len(rest) > 0 && (rest[0].cells[0].text == "0" || rest[0].cells[0].text == "1")
}

var placeholder = regexp.MustCompile(`(?i)^\s*(-+|\?|#?n/?a|nan|null|none|unknown|tb[ad]|\\N)\s*$`)

// isAbsent reports whether a field is empty or a placeholder such as N/A, which may occur in any column.
func (f *file) isAbsent(c cell) bool { return f.isMissing(c) || placeholder.MatchString(c.text) }

// dataShape matches digits without letters, as in $12.50, and addresses, UUIDs, booleans and JSON.
var dataShape = regexp.MustCompile(`(?is)^(\PL*\d\PL*|[^@\s]+@[^@\s]+\.[a-z]+|https?://\S+|` +
	`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|true|false|\{.*\}|\[.*\])$`)

func isData(text string) bool { return isValue(cell{text: text}) || dataShape.MatchString(text) }

// spelling says whether a text has digits, has small letters, and begins with a capital.
func spelling(text string) [3]bool {
	return [3]bool{strings.ContainsFunc(text, unicode.IsDigit), strings.ContainsFunc(text, unicode.IsLower),
		strings.IndexFunc(text, unicode.IsUpper) == 0}
}

// isWrittenUnlike reports whether the values all have one spelling, and a text has another.
func isWrittenUnlike(text string, values []string) bool {
	return len(values) > 1 && spelling(text) != spelling(values[0]) &&
		!slices.ContainsFunc(values, func(v string) bool { return spelling(v) != spelling(values[0]) })
}

// areCategories reports whether a column repeats a few values so often that a row would seldom have a new one.
func areCategories(values []string) bool {
	return len(values) >= 8 && 4*len(slices.Compact(slices.Sorted(slices.Values(values)))) <= len(values)
}

func looksLikeName(text string) bool {
	return sureName.MatchString(text) || likelyName.MatchString(text)
}

// sureName matches names of columns that are hardly ever values, also in forms such as Order ID, firstName and col1.
var sureName = regexp.MustCompile(`^\pL+\p{Ll}(I[Dd]|Name)$|(?i:^\pL+[ _-](id|name)$|^(col|column|field)[ _]?\d+$)|` + anyOf(`
	key value name firstname lastname surname username title label type category status description e-?mail phone url
	date timestamp city country address language department text vorname nachname bezeichnung beschreibung kategorie
	stadt nom prénom ville pays nombre apellido descripción ciudad país nome cognome città cidade naam nazwa
	имя фамилия название город 姓名 名称 城市 名前 氏名 住所 이름`))

// likelyName matches names of columns that can also be values, single letters, questions, and forms such as unit_price.
var likelyName = regexp.MustCompile(`^[a-zA-Z]$|\pL\?$|^\pL+(_\pL+)+$|^\p{Ll}+\p{Lu}\p{Ll}+$|` + anyOf(`
	id kind class group state code tag data message comment note subject body content summary question answer word term
	definition translation time town capital region street location path file host source target from to src dst first last
	user author owner customer company team role product item brand model colou?r size level action event parent child
	prompt completion instruction input output review sentiment feature price amount currency login password employee
	order manager member person player school gender artist album genre species symbol iso english german french spanish titel ort land kunde 省份 国家 都道府県`))

// anyOf returns a pattern for the words of a list, in any case and also in the plural.
func anyOf(words string) string { return `(?i:^(` + strings.Join(strings.Fields(words), "|") + `)s?$)` }
