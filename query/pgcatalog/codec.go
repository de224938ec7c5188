package pgcatalog

import (
	"strconv"
	"strings"
	"time"

	"github.com/walle-log/walle/query/datum"
)

// Codec makes the codec for the session as its settings are now.
func (cat Catalog) Codec() *datum.Codec {
	if cat.Session == nil {
		return datum.NewCodec(datum.DefaultStyle(), cat)
	}
	c := datum.NewCodec(cat.Session.Style(), cat)
	c.Now = cat.Session.TransactionTime
	return c
}

// StyleOf reads the settings that affect the text form of values. The session has checked them when they were SET. A
// setting that does not parse counts as its default.
func StyleOf(s Session) datum.Style {
	style := datum.DefaultStyle()
	setting := func(name string) string {
		v, _ := s.Setting(name)
		return strings.ToLower(strings.TrimSpace(v))
	}
	if name, err := s.Setting("timezone"); err == nil {
		style.Location = zoneOf(name)
	}
	format, order, _ := strings.Cut(setting("datestyle"), ",")
	switch format {
	case "sql":
		style.DateFormat = datum.SQLDates
	case "postgres":
		style.DateFormat = datum.PostgresDates
	case "german":
		style.DateFormat = datum.GermanDates
	}
	switch strings.TrimSpace(order) {
	case "dmy":
		style.DateOrder = datum.DMY
	case "ymd":
		style.DateOrder = datum.YMD
	}
	switch setting("intervalstyle") {
	case "postgres_verbose":
		style.IntervalMode = datum.PostgresVerboseIntervals
	case "sql_standard":
		style.IntervalMode = datum.SQLStandardIntervals
	case "iso_8601":
		style.IntervalMode = datum.ISOIntervals
	}
	style.ByteaEscape = setting("bytea_output") == "escape"
	style.NullText = setting("array_nulls") == "off"
	if n, err := strconv.Atoi(setting("extra_float_digits")); err == nil {
		style.FloatDigits = n
	}
	return style
}

func zoneOf(name string) *time.Location {
	if loc, err := datum.SettingZone(name); err == nil {
		return loc
	}
	return time.UTC
}
