package roster

import (
	"maps"
	"slices"
)

// Differences names the settings and files in which two servers differ, if both have reported theirs.
func Differences(a, b Server) (names []string) {
	if len(a.Settings) == 0 || len(b.Settings) == 0 {
		return nil
	}
	all := maps.Clone(a.Settings)
	maps.Copy(all, b.Settings)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return a.Settings[name] == b.Settings[name] })
}

// PrimaryOf returns the primary among servers.
func PrimaryOf(servers []Server) (primary Server, ok bool) {
	for _, s := range servers {
		if s.Role == Primary {
			return s, true
		}
	}
	return Server{}, false
}
