package datum

import "strconv"

// FieldNames are those of a record with n fields: f1, f2 … if it has none.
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
