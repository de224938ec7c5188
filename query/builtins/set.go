package builtins

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

func zeroStep() error {
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "step size cannot equal zero")
}

// seriesOfInts is generate_series over integers.
func seriesOfInts(_ *Call, v []Value) (SetRows, error) {
	at, end, step := v[0].Int(), v[1].Int(), int64(1)
	if len(v) > 2 {
		step = v[2].Int()
	}
	if step == 0 {
		return nil, zeroStep()
	}
	ended := false
	return func() ([]Value, bool, error) {
		if ended || step > 0 && at > end || step < 0 && at < end {
			return nil, false, nil
		}
		n := at
		at += step
		ended = step > 0 && at < n || step < 0 && at > n // wrapped around
		return one(datum.Int(n)), true, nil
	}, nil
}

func seriesOfNumerics(_ *Call, v []Value) (SetRows, error) {
	at, end, step := v[0].Numeric(), v[1].Numeric(), datum.NumericFromInt(1)
	if len(v) > 2 {
		step = v[2].Numeric()
	}
	for i, what := range []string{"start value", "stop value", "step size"}[:len(v)] {
		if d := v[i].Numeric(); d.Form != 0 {
			kind := "infinity"
			if d.Form > 1 {
				kind = "NaN"
			}
			return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "%s cannot be %s", what, kind)
		}
	}
	if step.IsZero() {
		return nil, zeroStep()
	}
	return func() ([]Value, bool, error) {
		if c := datum.CompareNumeric(at, end); c > 0 && !step.Negative || c < 0 && step.Negative {
			return nil, false, nil
		}
		n := at
		at = datum.AddNumeric(at, step)
		return one(datum.Numeric(n)), true, nil
	}, nil
}

// seriesOfTimes implements generate_series over timestamps. The function add advances a timestamp by the interval.
func seriesOfTimes(add adder) SetFunc {
	return func(c *Call, v []Value) (SetRows, error) {
		at, end, step := v[0].Micros(), v[1].Micros(), v[2].Interval()
		sign := datum.CompareInterval(step, datum.Interval{})
		if sign == 0 {
			return nil, zeroStep()
		}
		info := *c
		return func() ([]Value, bool, error) {
			if sign > 0 && at > end || sign < 0 && at < end {
				return nil, false, nil
			}
			us := at
			var err error
			at, err = add(&info, at, step)
			return one(datum.Micros(us)), true, err
		}, nil
	}
}

func unnest(_ *Call, v []Value) (SetRows, error) { return listRows(v[0].Array().Elems), nil }

func generateSubscripts(_ *Call, v []Value) (SetRows, error) {
	a, dim := v[0].Array(), v[1].Int()
	if dim < 1 || dim > int64(len(a.Dims)) {
		return NoRows, nil
	}
	d := a.Dims[dim-1]
	var list []Value
	for i := range d.Len {
		list = append(list, datum.Int(int64(d.Lower+i)))
	}
	if len(v) > 2 && v[2].Bool() {
		slices.Reverse(list)
	}
	return listRows(list), nil
}

// expandArray is information_schema._pg_expandarray: elements with their numbers from 1.
func expandArray(_ *Call, v []Value) (SetRows, error) {
	var rows [][]Value
	for i, e := range v[0].Array().Elems {
		rows = append(rows, []Value{e, datum.Int(int64(i + 1))})
	}
	return tableRows(rows), nil
}

func stringToTable(c *Call, v []Value) (SetRows, error) {
	parts, err := textParts(c, v)
	return listRows(parts), err
}

func regexpSplitTable(c *Call, v []Value) (SetRows, error) {
	parts, err := regexpSplit(c, v)
	return listRows(parts), err
}

// emptySet returns no rows. It serves the functions for objects that WALLE lacks, such as partitions and the options
// of foreign tables.
func emptySet(*Call, []Value) (SetRows, error) { return NoRows, nil }

func setFunctions() map[string]SetFunc {
	m := map[string]SetFunc{
		"generate_series_int4": seriesOfInts, "generate_series_step_int4": seriesOfInts,
		"generate_series_int8": seriesOfInts, "generate_series_step_int8": seriesOfInts,
		"generate_series_numeric": seriesOfNumerics, "generate_series_step_numeric": seriesOfNumerics,
		"generate_series_timestamp": seriesOfTimes(addLocal), "generate_series_timestamptz": seriesOfTimes(addZoned),
		"array_unnest": unnest, "generate_subscripts": generateSubscripts, "generate_subscripts_nodir": generateSubscripts,
		"text_to_table": stringToTable, "text_to_table_null": stringToTable,
		"regexp_matches": regexpMatches, "regexp_matches_no_flags": regexpMatches,
		"regexp_split_to_table": regexpSplitTable, "regexp_split_to_table_no_flags": regexpSplitTable,
		"jsonb_path_query": pathQuery, "jsonb_path_query_tz": pathQuery,
		"pg_listening_channels": listeningChannels, "pg_get_keywords": keywords, "pg_timezone_names": zoneNames,
		"ts_token_type_byid": tokenTypes, "ts_token_type_byname": tokenTypes,
		"_pg_expandarray(anyarray)": expandArray, "pg_options_to_table": emptySet,
		"pg_partition_tree": emptySet, "pg_partition_ancestors": emptySet,
		"pg_available_extensions": availableExtensions("name", "default_version", "comment"), "aclexplode": aclExplode,
		"pg_available_extension_versions": availableExtensions("name", "version", "superuser", "trusted", "relocatable",
			"schema", "requires", "comment"),
		// Monitoring tools list these directories. A node does not have them, so the functions return no rows.
		"pg_ls_tmpdir_noargs": emptySet, "pg_ls_tmpdir_1arg": emptySet, "pg_ls_waldir": emptySet, "pg_ls_logdir": emptySet,
		"pg_ls_archive_statusdir": emptySet, "pg_ls_replslotdir": emptySet,
		"pg_ls_logicalsnapdir": emptySet, "pg_ls_logicalmapdir": emptySet,
		"pg_stat_get_progress_info": emptySet,
		"show_all_settings":         allSettings,
	}
	jsonSets(m)
	replicationSets(m)
	return m
}

func availableExtensions(columns ...string) func(*Call, []Value) (SetRows, error) {
	return func(c *Call, _ []Value) (SetRows, error) {
		return tableRows(c.Catalog.AvailableExtensions(columns)), nil
	}
}
