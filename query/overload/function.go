package overload

import (
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
)

// TakesExactly reports whether a function of this name takes exactly these types. If so, a call of it is not a cast.
func TakesExactly(name string, types []OID) bool {
	return slices.ContainsFunc(functionCandidates(name, types, nil, false), func(c candidate[*Function]) bool { return slices.Equal(c.args, types) })
}

// ConcreteOut finds the type of a polymorphic OUT parameter from the arguments.
func (f *Function) ConcreteOut(t OID) OID {
	r, ok := resolvePolymorphic(datum.OIDs(f.Args), f.ArgTypes, t)
	if !ok {
		return datum.TextOID
	}
	return r.result
}

// Function is a resolved function: the overload, its concrete types, and whether the last
// arguments go into a VARIADIC array.
type Function struct {
	*pgdata.Proc
	ArgTypes   []OID
	ResultType OID
	Collected  int // how many arguments are collected, -1 if none are
}

// FindFunction is PostgreSQL's func_get_detail. The parameter names has the names of the arguments, and is nil if all
// are positional. The parameter expanded says that the call has the keyword VARIADIC.
func FindFunction(name string, args []OID, names []string, expanded bool, at int32) (*Function, error) {
	candidates := functionCandidates(name, args, names, expanded)
	for _, c := range candidates {
		if slices.Equal(c.args, args) {
			return c.what.resolve(args, at)
		}
	}
	matching := match(candidates, args)
	if len(matching) == 0 {
		return nil, ErrNoFunction(name, args, at)
	}
	if c, ok := choose(matching, args); ok {
		return c.what.resolve(args, at)
	}
	return nil, pgerror.Newf(pgerrcode.AmbiguousFunction, "function %s is not unique", Signature(name, args)).
		WithHint("Could not choose a best candidate function. You might need to add explicit type casts.").At(at)
}

func ErrNoFunction(name string, args []OID, at int32) *pgerror.Error {
	hint := "No function matches the given name and argument types. You might need to add explicit type casts."
	if isOfPgcrypto(strings.TrimPrefix(name, "public.")) {
		hint = "Of pgcrypto, WALLE has only gen_random_uuid(). Use sha256() or md5(), or compute the value in the client."
	}
	return pgerror.Newf(pgerrcode.UndefinedFunction, "function %s does not exist", Signature(name, args)).WithHint("%s", hint).At(at)
}

func isOfPgcrypto(function string) bool {
	const names = "digest hmac crypt gen_salt gen_random_bytes encrypt decrypt encrypt_iv decrypt_iv armor dearmor"
	return strings.HasPrefix(function, "pgp_") || slices.Contains(strings.Fields(names), function)
}

// functionCandidates lists the overloads that accept this number of arguments, allowing for defaults and VARIADIC. If
// two have the same types, it keeps the one without VARIADIC.
func functionCandidates(name string, args []OID, names []string, expanded bool) []candidate[*Function] {
	var list []candidate[*Function]
	for _, p := range pgdata.Load().ProcsByName(name) {
		declared, variadic, ok := spellOut(p, len(args), expanded)
		if !ok {
			continue
		}
		if declared, ok = placeNamed(p, declared, names); !ok {
			continue
		}
		c := candidate[*Function]{declared, &Function{Proc: p, ArgTypes: declared, ResultType: OID(p.Result), Collected: variadic}}
		same := slices.IndexFunc(list, func(o candidate[*Function]) bool { return slices.Equal(o.args, declared) })
		switch {
		case same < 0:
			list = append(list, c)
		case variadic < 0:
			list[same] = c
		}
	}
	return list
}

// spellOut returns the types that p declares for n arguments.
func spellOut(p *pgdata.Proc, n int, expanded bool) (declared []OID, variadic int, ok bool) {
	declared = datum.OIDs(p.Args)
	fixed := len(declared)
	if p.Variadic != 0 && !expanded && n >= fixed {
		collected := n - fixed + 1
		declared = declared[:fixed-1]
		for range collected {
			declared = append(declared, OID(p.Variadic))
		}
		if OID(p.Variadic) == datum.AnyOID {
			collected = -1 // VARIADIC "any" takes its arguments one by one, and not as an array
		}
		return declared, collected, true
	}
	if n > fixed || n < fixed-len(p.Defaults) || expanded && p.Variadic == 0 {
		return nil, 0, false
	}
	return declared[:n], -1, true
}

// placeNamed puts the declared types into the order of the call, which may name arguments.
func placeNamed(p *pgdata.Proc, declared []OID, names []string) ([]OID, bool) {
	if names == nil {
		return declared, true
	}
	placed := make([]OID, len(names))
	for i, name := range names {
		at := ArgPosition(p, i, name)
		if at < 0 || at >= len(p.Args) {
			return nil, false
		}
		placed[i] = OID(p.Args[at])
	}
	return placed, true
}

func ArgPosition(p *pgdata.Proc, i int, name string) int {
	if name == "" {
		return i
	}
	return slices.Index(p.ArgNames, name)
}

// resolve makes the types of the chosen overload concrete.
func (f *Function) resolve(actual []OID, at int32) (*Function, error) {
	r, ok := resolvePolymorphic(f.ArgTypes, actual, f.ResultType)
	if !ok {
		return nil, pgerror.Newf(pgerrcode.DatatypeMismatch, "could not determine polymorphic type because input has type unknown").At(at)
	}
	if r.result == 0 { // the element type has no array type
		i := slices.Index(f.ArgTypes, datum.AnyElementOID)
		if i < 0 {
			return nil, pgerror.Unsupported("function %s", Signature(f.Name, f.ArgTypes)).At(at)
		}
		return nil, pgerror.Newf(pgerrcode.UndefinedObject, "could not find array type for data type %s", datum.TypeName(actual[i])).At(at)
	}
	f.ArgTypes, f.ResultType = r.args, r.result
	return f, nil
}

// IsUUIDAlias reports whether a called function is an extension's name for gen_random_uuid. The extension uuid-ossp has
// uuid_generate_v4, and pgcrypto has its own gen_random_uuid in the schema public.
func IsUUIDAlias(names []string) bool {
	is := func(alias ...string) bool { return slices.Equal(names, alias) }
	return is("uuid_generate_v4") || is("public", "uuid_generate_v4") || is("public", "gen_random_uuid")
}

// FunctionName is the name by which package pgdata knows a called function.
func FunctionName(names []string) (string, bool) {
	switch {
	case IsUUIDAlias(names):
		return "gen_random_uuid", true
	case len(names) == 1:
		return names[0], true
	case len(names) == 2 && names[0] == "pg_catalog":
		return names[1], true
	case len(names) == 2 && names[0] == "public" && names[1] == "pg_stat_statements_reset":
		// This function belongs to an extension, whose schema is public.
		return names[1], true
	case len(names) == 2 && (names[0] == "information_schema" || names[0] == "walle"):
		return strings.Join(names, "."), true
	}
	return strings.Join(names, "."), false
}
