package settings

import (
	"maps"
	"strings"
)

// Values are the parameters that a session has set. They are never changed in place, so a transaction or savepoint
// can save them by keeping a copy of this struct.
type Values struct {
	session map[string]string // by name in lower case
	local   map[string]string // the values of SET LOCAL, which last until the transaction ends
	start   map[string]string // the values that RESET restores, if they differ from the defaults
}

func (v Values) with(name, value string, local bool) Values {
	if local {
		v.local = cloned(v.local)
		v.local[name] = value
		return v
	}
	v.session = cloned(v.session)
	v.session[name] = value
	v.local = cloned(v.local)
	delete(v.local, name)
	return v
}

// reset returns v with the value that d had at the start of the session.
func (v Values) reset(d *definition, local bool) Values {
	name := strings.ToLower(d.name)
	if local {
		initial, _ := Values{start: v.start}.get(d)
		return v.with(name, initial, true)
	}
	v.session, v.local = cloned(v.session), cloned(v.local)
	delete(v.session, name)
	delete(v.local, name)
	return v
}

// keeping returns v, with the values of the named parameters copied from old.
func (v Values) keeping(old Values, names ...string) Values {
	for _, name := range names {
		if value, ok := old.session[name]; ok {
			v = v.with(name, value, false)
		}
		if value, ok := old.local[name]; ok {
			v = v.with(name, value, true)
		}
	}
	return v
}

// Size estimates the memory of what was SET, in bytes.
func (v Values) Size() (bytes int64) {
	const entryBytes = 64
	for _, set := range []map[string]string{v.session, v.local} {
		for name, value := range set {
			bytes += int64(entryBytes + len(name) + len(value))
		}
	}
	return bytes
}

func cloned(m map[string]string) map[string]string {
	if m == nil {
		return make(map[string]string)
	}
	return maps.Clone(m)
}

// get returns the value of d, and where it comes from.
func (v Values) get(d *definition) (value, source string) {
	name := strings.ToLower(d.name)
	if value, ok := v.local[name]; ok {
		return value, "session"
	}
	if value, ok := v.session[name]; ok {
		return value, "session"
	}
	if value, ok := v.start[name]; ok {
		return value, "client"
	}
	return d.value, "default"
}
