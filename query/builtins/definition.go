package builtins

import (
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
)

// ofProc returns a SQL function that takes the OID of a function, and applies f to its row in pg_proc.
func ofProc(f func(p *pgdata.Proc) (Value, error)) Fn1 {
	return func(_ *Call, v Value) (Value, error) {
		p := pgdata.Load().ProcByOID(uint32(v.Int()))
		if p == nil {
			return Value{}, nil
		}
		return f(p)
	}
}

// functionResult is pg_get_function_result.
func functionResult(p *pgdata.Proc) (Value, error) {
	if p.Kind == 'p' {
		return Value{}, nil
	}
	return datum.String(resultText(p)), nil
}

func resultText(p *pgdata.Proc) string {
	name := datum.TypeName(OID(p.Result))
	switch {
	case p.Set && strings.Contains(p.ArgModes, "t"):
		return "TABLE(" + argumentList(p, true, false) + ")"
	case p.Set:
		return "SETOF " + name
	}
	return name
}

// argumentList prints the columns of RETURNS TABLE if table is true, and otherwise all other arguments.
func argumentList(p *pgdata.Proc, table, defaults bool) string {
	types, modes := p.AllArgs, p.ArgModes
	if types == nil {
		types, modes = p.Args, strings.Repeat("i", len(p.Args))
	}
	withDefault := len(p.Args) - len(p.Defaults) // the index of the first input that has a default
	input := 0
	var list []string
	for i, t := range types {
		isInput := modes[i] != 'o' && modes[i] != 't'
		if isInput {
			input++
		}
		if table != (modes[i] == 't') {
			continue
		}
		arg := map[byte]string{'o': "OUT ", 'b': "INOUT ", 'v': "VARIADIC "}[modes[i]]
		if p.Kind == 'p' && modes[i] == 'i' {
			arg = "IN "
		}
		if i < len(p.ArgNames) && p.ArgNames[i] != "" {
			arg += datum.QuoteIdent(p.ArgNames[i]) + " "
		}
		arg += datum.TypeName(OID(t))
		if defaults && isInput && input > withDefault {
			arg += " DEFAULT " + p.Defaults[input-withDefault-1]
		}
		list = append(list, arg)
	}
	if direct, ok := directArguments(p); ok && !table {
		return orderedArguments(list, direct)
	}
	return strings.Join(list, ", ")
}

// directArguments returns the number of arguments before WITHIN GROUP. ok is false if the function has no such clause.
func directArguments(p *pgdata.Proc) (n int, ok bool) {
	if p.Kind != 'a' {
		return 0, false
	}
	aggregates := pgcatalog.Objects("pg_aggregate")
	i := slices.IndexFunc(aggregates.Rows, func(row []Value) bool { return row[0].Int() == int64(p.OID) })
	row := aggregates.Rows[i]
	return int(aggregates.Field(row, "aggnumdirectargs").Int()), aggregates.Field(row, "aggkind").Str() != "n"
}

// orderedArguments joins an argument list, and inserts ORDER BY between the direct and the aggregated arguments. A
// final VARIADIC argument belongs to both kinds.
func orderedArguments(list []string, direct int) string {
	aggregated := list[min(direct, len(list)):]
	if len(aggregated) == 0 {
		aggregated = list[len(list)-1:]
	}
	return strings.TrimSpace(strings.Join(list[:direct], ", ") + " ORDER BY " + strings.Join(aggregated, ", "))
}

// functionDefinition is pg_get_functiondef: the statement that would make the function.
func functionDefinition(p *pgdata.Proc) (Value, error) {
	if p.Kind == 'a' {
		return Value{}, pgerror.Newf(pgerrcode.WrongObjectType, "\"%s\" is an aggregate function", p.Name)
	}
	procs := pgcatalog.Objects("pg_proc")
	row := procs.ByOID[OID(p.OID)]
	field := func(column string) Value { return procs.Field(row, column) }
	languages := pgcatalog.Objects("pg_language")
	language := languages.Field(languages.ByOID[OID(field("prolang").Int())], "lanname").Str()

	var b strings.Builder
	b.WriteString("CREATE OR REPLACE FUNCTION " + pgcatalog.ProcSchema(p) + "." + datum.QuoteIdent(p.Name) + "(" + argumentList(p, false, true) + ")\n")
	b.WriteString(" RETURNS " + resultText(p) + "\n LANGUAGE " + datum.QuoteIdent(language) + "\n")
	if options := functionOptions(p, field, language); len(options) > 0 {
		b.WriteString(" " + strings.Join(options, " ") + "\n")
	}
	if body := field("prosqlbody"); !body.IsNull() {
		b.WriteString(body.Str() + "\n")
		return datum.String(b.String()), nil
	}
	b.WriteString("AS ")
	if library := field("probin"); !library.IsNull() {
		b.WriteString(quoteLiteralText(library.Str()) + ", ")
	}
	b.WriteString("$function$" + field("prosrc").Str() + "$function$\n")
	return datum.String(b.String()), nil
}

// functionOptions returns the options of a function that differ from the defaults of CREATE FUNCTION.
func functionOptions(p *pgdata.Proc, field func(string) Value, language string) []string {
	var list []string
	add := func(is bool, option string) {
		if is {
			list = append(list, option)
		}
	}
	number := func(column string) string { return strconv.FormatFloat(field(column).Float(), 'g', 6, 64) }
	cost, rows := "1", number("prorows")
	if language == "sql" {
		cost = "100"
	}
	parallel := field("proparallel").Str()
	add(p.Kind == 'w', "WINDOW")
	add(p.Volatile == 'i', "IMMUTABLE")
	add(p.Volatile == 's', "STABLE")
	add(parallel == "s", "PARALLEL SAFE")
	add(parallel == "r", "PARALLEL RESTRICTED")
	add(p.Strict, "STRICT")
	add(field("prosecdef").Bool(), "SECURITY DEFINER")
	add(field("proleakproof").Bool(), "LEAKPROOF")
	add(number("procost") != cost, "COST "+number("procost"))
	add(rows != "0" && rows != "1000", "ROWS "+rows)
	if support := pgdata.Load().ProcByOID(uint32(field("prosupport").Int())); support != nil {
		list = append(list, "SUPPORT "+datum.QuoteIdent(support.Name))
	}
	return list
}
