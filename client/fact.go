package client

import "strings"

// fact returns the value of a name=value pair in the DataTypeName of an error or a notice.
func fact(facts, name string) (value string, ok bool) {
	for pair := range strings.FieldsSeq(facts) {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value, true
		}
	}
	return "", false
}
