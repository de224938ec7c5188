package datum

import "strconv"

// FieldNames returns the names of a record's n fields. If the record has no names, the fields are called f1, f2 and so
// on.
func FieldNames(names []string, n int) []string {
	if names != nil {
		return names
	}
	names = make([]string, n)
	for i := range names {
		names[i] = "f" + strconv.Itoa(i+1)
	}
	return names
}
