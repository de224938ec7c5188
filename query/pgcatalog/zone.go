package pgcatalog

import (
	"time"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgdata"
)

// listZones lists pg_timezone_names.
func listZones(cat Catalog) []record {
	now := time.Now()
	if cat.Session != nil {
		now = cat.Session.TransactionTime()
	}
	var list []record
	for _, row := range ZoneRows(now) {
		list = append(list, record{"name": row[0], "abbrev": row[1], "utc_offset": row[2], "is_dst": row[3]})
	}
	return list
}

// ZoneRows returns each time zone's offset at a moment. Names that this system does not know are left out.
func ZoneRows(now time.Time) [][]Value {
	var rows [][]Value
	for _, name := range pgdata.Zones() {
		zone, err := time.LoadLocation(name)
		if err != nil {
			continue
		}
		at := now.In(zone)
		abbreviation, offset := at.Zone()
		rows = append(rows, []Value{
			text(name), text(abbreviation), datum.IntervalValue(datum.Interval{Micros: int64(offset) * datum.MicrosPerSecond}), datum.Bool(at.IsDST()),
		})
	}
	return rows
}
