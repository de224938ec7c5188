package table

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/walle-log/walle/query/datum"
)

// names finds the column that belongs to a field, by the field's name. An exact match wins. Otherwise only letters and
// digits are compared, and case is ignored: "Order ID" matches order_id.
type names struct {
	all   []string
	exact map[string]int
	byKey map[string]int // by nameKey; may be severalColumns
	found map[string]int // recent results of find
}

const (
	noColumn       = -1
	severalColumns = -2
)

func newNames() *names {
	return &names{exact: make(map[string]int), byKey: make(map[string]int), found: make(map[string]int)}
}

func (n *names) add(column string) {
	n.all = append(n.all, column)
	n.index(len(n.all) - 1)
}

// rename gives column i a new name. The former name no longer matches any column.
func (n *names) rename(i int, column string) {
	delete(n.exact, n.all[i])
	delete(n.byKey, nameKey(n.all[i]))
	n.all[i] = column
	n.index(i)
}

func (n *names) index(i int) {
	key := nameKey(n.all[i])
	if _, taken := n.byKey[key]; taken {
		n.byKey[key] = severalColumns
	} else {
		n.byKey[key] = i
	}
	n.exact[n.all[i]] = i
	clear(n.found)
}

// find returns the index of a field's column, noColumn or severalColumns.
func (n *names) find(field string) int {
	i, ok := n.exact[field]
	if !ok {
		i, ok = n.found[field]
	}
	if ok {
		return i
	}
	if isLong(field) {
		i, ok = n.exact[abridgedName(field)]
	}
	if !ok {
		if i, ok = n.byKey[nameKey(field)]; !ok {
			i = noColumn
		}
	}
	if len(n.found) < 1<<16 && len(field) < 1<<10 {
		n.found[strings.Clone(field)] = i
	}
	return i
}

func (n *names) has(field string) bool { return n.find(field) != noColumn }

func (n *names) String() string {
	const most = 20
	if len(n.all) > most {
		return strings.Join(n.all[:most], ", ") + ", …"
	}
	return strings.Join(n.all, ", ")
}

func nameKey(name string) string {
	return cmp.Or(strings.ReplaceAll(columnName(name), "_", ""), name)
}

// affixes returns the punctuation at the start and at the end of a field's name. It distinguishes "_id" from "id",
// whereas "userId" is only another spelling of "user_id".
func affixes(field string) [2]string {
	field = strings.TrimSpace(field)
	isSign := func(r rune) bool { return !unicode.In(r, unicode.Letter, unicode.Number, unicode.Mark) }
	return [2]string{strings.TrimSuffix(field, strings.TrimLeftFunc(field, isSign)), field[len(strings.TrimRightFunc(field, isSign)):]}
}

// systemColumns are the names that a declared column cannot have.
var systemColumns = []string{"entry_id", "term", "appended_at", "tableoid", "xmin", "xmax", "cmin", "cmax", "ctid"}

// fullName returns the words of a field's name in lower case, joined by underscores.
func fullName(field string) string {
	words := strings.FieldsFunc(strings.ToLower(norm.NFKC.String(field)), func(r rune) bool {
		return !unicode.In(r, unicode.Letter, unicode.Number, unicode.Mark)
	})
	return cmp.Or(strings.Join(words, "_"), field)
}

// isLong reports whether a field's name is too long for a column name.
func isLong(field string) bool {
	full := fullName(field)
	return datum.TruncateName(full) != full
}

// abridgedName is like columnName, for fields whose names differ only after the length limit, as the questions of a
// survey do. The result has the name's beginning, its end and a checksum, so it does not depend on the other fields or
// on their order.
func abridgedName(field string) string {
	if !isLong(field) {
		return columnName(field)
	}
	full := fullName(field)
	end := strings.ToValidUTF8(full[len(full)-23:], "")
	return fmt.Sprintf("%s_%s_%08x", strings.TrimRight(datum.CutName(full, 30), "_"), strings.TrimLeft(end, "_"),
		crc32.ChecksumIEEE([]byte(full)))
}

// columnName returns the name of a new column for a field.
func columnName(field string) string {
	name := datum.TruncateName(fullName(field))
	if slices.Contains(systemColumns, name) {
		return name + "_"
	}
	return name
}

func errSameColumn(line int, first, second, column string) error {
	return cellError(line, column, fmt.Errorf("two fields are named after it: %q and %q", first, second))
}
