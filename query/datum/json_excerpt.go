package datum

// Excerpt returns a text that must occur in the printed form of every jsonb that contains j, in the sense of @>. The
// text is the longest scalar of j, together with the scalar's key. It may be empty.
func (j *JSON) Excerpt() (longest string) {
	switch j.Kind {
	case JSONNumber:
		if j.Number.IsZero() { // a zero may be printed with a sign
			return ""
		}
		return numericKey(Numeric(j.Number)) // equal numbers can differ only in trailing zeros
	case JSONNull, JSONBool, JSONString:
		return string(AppendJSON(nil, j))
	}
	for i, e := range j.Elems {
		excerpt := e.Excerpt()
		if j.Kind == JSONObject && e.Kind < JSONArray {
			excerpt = string(AppendJSONString(nil, j.Keys[i])) + ": " + excerpt
		}
		if len(excerpt) > len(longest) {
			longest = excerpt
		}
	}
	return longest
}
