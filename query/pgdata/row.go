package pgdata

import (
	"fmt"
	"iter"
	"strconv"
	"strings"
)

// row is a line of an embedded file. The files are part of the program: a line that does
// not parse is a bug, and panics.
type row []string

// unescape undoes what COPY does to a field.
var unescape = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\r`, "\r", `\t`, "\t")

func rows(tsv string) iter.Seq[row] {
	return func(yield func(row) bool) {
		for line := range strings.Lines(tsv) {
			r := row(strings.Split(strings.TrimSuffix(line, "\n"), "\t"))
			for i := range r {
				if strings.Contains(r[i], `\`) && r[i] != Null {
					r[i] = unescape.Replace(r[i])
				}
			}
			if !yield(r) {
				return
			}
		}
	}
}

func (r row) int(i int) int { return number(r[i], 10) }

// number reads a field, or a part of one, in a base.
func number(s string, base int) int {
	n, err := strconv.ParseInt(s, base, 64)
	if err != nil {
		panic(fmt.Sprintf("pgdata: %v", err))
	}
	return int(n)
}

func (r row) oid(i int) uint32 { return uint32(r.int(i)) }

func (r row) bool(i int) bool { return r[i] == "t" }

func (r row) char(i int) byte {
	if r[i] == "" {
		return 0
	}
	return r[i][0]
}
