package pgcatalog

import "github.com/walle-log/walle/query/datum"

// SettingRows are the rows of pg_settings.
func (cat Catalog) SettingRows() [][]Value {
	return layOut(systemDescs()[relationKey{"pg_catalog", "pg_settings"}], listSettings(cat), nil)
}

func listSettings(cat Catalog) []record {
	if cat.Session == nil {
		return nil
	}
	optional := func(s string) Value {
		if s == "" {
			return Value{}
		}
		return text(s)
	}
	var list []record
	for _, s := range cat.Session.Settings() {
		rec := record{
			"name": text(s.Name), "setting": text(s.Value), "unit": optional(s.Unit), "category": text(s.Category),
			"short_desc": text(s.Description), "extra_desc": optional(s.Extra), "context": text(s.Context), "vartype": text(s.VarType), "source": text(s.Source),
			"min_val": optional(s.Min), "max_val": optional(s.Max), "boot_val": text(s.BootValue), "reset_val": text(s.ResetValue),
			"pending_restart": datum.Bool(false),
		}
		if s.Enum != nil {
			rec["enumvals"] = datum.TextArray(s.Enum)
		}
		list = append(list, rec)
	}
	return list
}

func listCursors(cat Catalog) []record {
	s, ok := cat.Session.(SessionObjects)
	if !ok {
		return nil
	}
	var list []record
	for _, c := range s.Cursors() {
		list = append(list, record{
			"name": text(c.Name), "statement": text(c.Statement), "is_holdable": datum.Bool(c.Hold),
			"is_binary": datum.Bool(c.Binary), "is_scrollable": datum.Bool(c.Scroll), "creation_time": datum.Time(c.Created),
		})
	}
	return list
}

func listPreparedStatements(cat Catalog) []record {
	s, ok := cat.Session.(SessionObjects)
	if !ok {
		return nil
	}
	var list []record
	for _, p := range s.PreparedStatements() {
		list = append(list, record{
			"name": text(p.Name), "statement": text(p.Statement), "prepare_time": datum.Time(p.Prepared),
			"parameter_types": datum.ArrayOf(datum.RegtypeOID, p.Params, oidValue), "from_sql": datum.Bool(p.FromSQL),
			"generic_plans": datum.Int(0), "custom_plans": datum.Int(0),
		})
	}
	return list
}
