package pgdata

import (
	"strconv"
	"strings"
	"sync"
)

// Type is a row of pg_type.
type Type struct {
	OID       uint32
	Schema    string // empty for pg_catalog
	Name      string
	Len       int16
	ByVal     bool
	Kind      byte // typtype: b, d, p, r, m
	Category  byte
	Preferred bool
	Elem      uint32
	Array     uint32
	Align     byte
	Storage   byte
	Collation uint32
	Subscript uint32

	Modifiable bool // may have a length or precision, as varchar(10)
}

// arraySubscriptHandler is the function that makes a type an array.
const arraySubscriptHandler = 6179

// IsArray says whether the type is a true array, and not merely subscriptable.
func (t *Type) IsArray() bool { return t.Subscript == arraySubscriptHandler }

// Proc is a row of pg_proc.
type Proc struct {
	OID       uint32
	Schema    string // empty for pg_catalog
	Name      string
	Kind      byte // f function, a aggregate, w window, p procedure
	Set       bool
	Strict    bool
	Volatile  byte
	Variadic  uint32 // element type of a VARIADIC last argument
	Result    uint32
	Args      []uint32
	Defaults  []string // the expressions of the last arguments that may be left out
	AllArgs   []uint32 // the types of all parameters, including OUT; nil without OUT parameters
	ArgModes  string
	ArgNames  []string
	Src       string // the name of the C function, if it is one of PostgreSQL's own
	Signature string // name(type,type), the key of aggregates and of functions without Src
}

// Operator is a row of pg_operator. A prefix operator has Left 0.
type Operator struct {
	OID    uint32
	Name   string
	Left   uint32
	Right  uint32
	Result uint32
	Proc   uint32
	Src    string
	Strict bool
}

// Cast is a row of pg_cast.
type Cast struct {
	Source  uint32
	Target  uint32
	Context byte // i implicit, a assignment, e explicit
	Method  byte // f function, b binary coercible, i through text
	Func    uint32
	Src     string
	Args    int
}

// TypeCatalog holds only the types, which is all that a command needs to read values.
type TypeCatalog struct {
	Types []Type

	typeByOID  map[uint32]*Type
	typeByName map[string]*Type
}

// LoadTypes returns the types, parsed once.
var LoadTypes = sync.OnceValue(loadTypes)

func (c *TypeCatalog) TypeByOID(oid uint32) *Type   { return c.typeByOID[oid] }
func (c *TypeCatalog) TypeByName(name string) *Type { return c.typeByName[name] }

// Catalog holds the types, functions, operators and casts, indexed for lookups.
type Catalog struct {
	*TypeCatalog
	Procs     []Proc
	Operators []Operator
	Casts     []Cast

	procByOID   map[uint32]*Proc
	procByName  map[string][]*Proc
	opByName    map[string][]*Operator
	opByOID     map[uint32]*Operator
	castByTypes map[[2]uint32]*Cast
}

// Load returns the catalog, parsed once.
var Load = sync.OnceValue(load)

func (c *Catalog) ProcByOID(oid uint32) *Proc           { return c.procByOID[oid] }
func (c *Catalog) ProcsByName(name string) []*Proc      { return c.procByName[name] }
func (c *Catalog) OperatorByOID(oid uint32) *Operator   { return c.opByOID[oid] }
func (c *Catalog) OperatorsByName(n string) []*Operator { return c.opByName[n] }
func (c *Catalog) Cast(source, target uint32) *Cast     { return c.castByTypes[[2]uint32{source, target}] }

func load() *Catalog {
	c := &Catalog{
		TypeCatalog: LoadTypes(),
		procByOID:   map[uint32]*Proc{}, procByName: map[string][]*Proc{},
		opByName: map[string][]*Operator{}, opByOID: map[uint32]*Operator{},
		castByTypes: map[[2]uint32]*Cast{},
	}
	c.loadProcs()
	c.addProcs()
	c.loadOperators()
	c.loadCasts()
	return c
}

// The OIDs of a schema and a language in the tables.
const (
	informationSchema = 13000
	internalLanguage  = 12
)

// schemaOf returns the name of a row's schema, or "" for pg_catalog.
func schemaOf(r TableRow, column string) string {
	if r.oid(column) == informationSchema {
		return "information_schema"
	}
	return ""
}

// qualified returns the name by which a type or function is looked up. Names in pg_catalog are not qualified.
func qualified(schema, name string) string {
	if schema == "" {
		return name
	}
	return schema + "." + name
}

func loadTypes() *TypeCatalog {
	c := &TypeCatalog{typeByOID: map[uint32]*Type{}, typeByName: map[string]*Type{}}
	for r := range Table("pg_type") {
		c.Types = append(c.Types, Type{
			OID: r.oid("oid"), Schema: schemaOf(r, "typnamespace"), Name: r.text("typname"), Len: int16(r.int("typlen")),
			ByVal: r.bool("typbyval"), Kind: r.char("typtype"), Category: r.char("typcategory"), Preferred: r.bool("typispreferred"),
			Elem: r.oid("typelem"), Array: r.oid("typarray"), Align: r.char("typalign"),
			Storage: r.char("typstorage"), Collation: r.oid("typcollation"), Subscript: r.oid("typsubscript"),
			Modifiable: r.oid("typmodin") != 0,
		})
	}
	for i := range c.Types {
		t := &c.Types[i]
		c.typeByOID[t.OID], c.typeByName[qualified(t.Schema, t.Name)] = t, t
	}
	return c
}

func (c *Catalog) loadProcs() {
	for r := range Table("pg_proc") {
		p := Proc{
			OID: r.oid("oid"), Schema: schemaOf(r, "pronamespace"), Name: r.text("proname"), Kind: r.char("prokind"),
			Set: r.bool("proretset"), Strict: r.bool("proisstrict"), Volatile: r.char("provolatile"), Variadic: r.oid("provariadic"),
			Result: r.oid("prorettype"), Args: r.oids("proargtypes"), Defaults: r.exprs("proargdefaults"),
			AllArgs: r.oids("proallargtypes"), ArgModes: strings.Join(r.list("proargmodes"), ""), ArgNames: r.list("proargnames"),
		}
		if r.oid("prolang") == internalLanguage {
			p.Src = r.text("prosrc")
		}
		if p.ArgModes != "" && p.AllArgs == nil {
			p.AllArgs = p.Args
		}
		p.Signature = c.signature(p.Name, p.Args)
		c.Procs = append(c.Procs, p)
	}
	c.Procs = append(c.Procs, resetStatements())
	for i := range c.Procs {
		p := &c.Procs[i]
		c.procByOID[p.OID] = p
		name := qualified(p.Schema, p.Name)
		c.procByName[name] = append(c.procByName[name], p)
	}
}

// resetStatements returns the function pg_stat_statements_reset. Its extension is built into WALLE, but is not part of
// the dump.
func resetStatements() Proc {
	const name, oid, bigint, void = "pg_stat_statements_reset", 26, 20, 2278
	return Proc{OID: 15000, Name: name, Src: name, Signature: name + "(oid,oid,int8)", Kind: 'f', Strict: true, Volatile: 'v',
		Result: void, Args: []uint32{oid, oid, bigint}, ArgNames: []string{"userid", "dbid", "queryid"}, Defaults: []string{"0", "0", "0"}}
}

func (c *Catalog) signature(name string, args []uint32) string {
	names := make([]string, len(args))
	for i, a := range args {
		if t := c.typeByOID[a]; t != nil {
			names[i] = t.Name
		} else {
			names[i] = strconv.FormatUint(uint64(a), 10)
		}
	}
	return name + "(" + strings.Join(names, ",") + ")"
}

func (c *Catalog) loadOperators() {
	for r := range Table("pg_operator") {
		o := Operator{
			OID: r.oid("oid"), Name: r.text("oprname"), Left: r.oid("oprleft"), Right: r.oid("oprright"),
			Result: r.oid("oprresult"), Proc: r.oid("oprcode"),
		}
		if p := c.procByOID[o.Proc]; p != nil {
			o.Src, o.Strict = p.Src, p.Strict
		}
		c.Operators = append(c.Operators, o)
	}
	for i := range c.Operators {
		o := &c.Operators[i]
		c.opByOID[o.OID] = o
		c.opByName[o.Name] = append(c.opByName[o.Name], o)
	}
}

func (c *Catalog) loadCasts() {
	for r := range Table("pg_cast") {
		k := Cast{
			Source: r.oid("castsource"), Target: r.oid("casttarget"), Context: r.char("castcontext"),
			Method: r.char("castmethod"), Func: r.oid("castfunc"),
		}
		if p := c.procByOID[k.Func]; p != nil {
			k.Src, k.Args = p.Src, len(p.Args)
		}
		c.Casts = append(c.Casts, k)
	}
	for i := range c.Casts {
		k := &c.Casts[i]
		c.castByTypes[[2]uint32{k.Source, k.Target}] = k
	}
}
