package definition

import (
	"slices"
	"strconv"
	"strings"

	"github.com/walle-log/walle/catalog/state"
)

// RelOptions is pg_class.reloptions of a stream: all options that walle schema prints.
func RelOptions(snapshot *state.Snapshot, d state.Desc) []string {
	list := releasedOptions(d)
	for _, s := range statedOf(snapshot, d).settings() {
		if !slices.ContainsFunc(list, func(listed string) bool { return strings.HasPrefix(listed, s.Name+"=") }) {
			list = append(list, s.unquoted())
		}
	}
	return list
}

// releasedOptions are those that release 0.7 lists. Programs may parse them, so they keep their order and their units.
// pg_dump puts them into CREATE TABLE, where a size needs its B.
func releasedOptions(d state.Desc) (list []string) {
	add := func(isSet bool, option string) {
		if isSet {
			list = append(list, option)
		}
	}
	key, keyed := d.Schema.KeyIndex()
	add(d.Shared && !d.Schema.IsTable(), "writers=any")
	add(d.Shared && keyed && !d.Schema.IsTable(), "key="+ColumnName(d.Schema, key+1))
	add(d.RowRetries == state.On, "retries=row")
	add(d.Independent == state.On, "independent=true")
	add(d.ExpiringKeys == state.On, "expiring_keys=true")
	add(d.Retention.Age > 0, "retention="+d.Retention.Age.String())
	add(d.Retention.Bytes > 0, "retention_bytes="+strconv.FormatInt(d.Retention.Bytes, 10)+"B")
	add(d.Local.Age > 0, "local_retention="+d.Local.Age.String())
	add(d.Local.Bytes > 0, "local_bytes="+strconv.FormatInt(d.Local.Bytes, 10)+"B")
	return list
}
