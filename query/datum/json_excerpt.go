package datum

// Excerpt returns a text that the printed form of every jsonb has which contains j, as @> means it. It is the longest
// scalar of j, with its key, and may be empty.
func (j *JSON) Excerpt() (longest string) {
	switch j.Kind {
	case JSONNumber:
		if j.Number.IsZero() { // which may have a sign
			return ""
		}
		return numericKey(Numeric(j.Number)) // equal numbers differ only in the zeros after that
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
