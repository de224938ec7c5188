package pgdata

// addProcs adds the functions that PostgreSQL 15 lacks, so that calls can find them. These functions have no rows in
// pg_proc.
func (c *Catalog) addProcs() {
	add := func(name string, volatility byte, result string, args ...string) {
		p := &Proc{Name: name, Kind: 'f', Strict: true, Volatile: volatility, Result: c.typeByName[result].OID}
		for _, arg := range args {
			p.Args = append(p.Args, c.typeByName[arg].OID)
		}
		p.Signature = c.signature(name, p.Args)
		c.procByName[name] = append(c.procByName[name], p)
	}
	add("pg_input_is_valid", 's', "bool", "text", "text")
	add("walle.json", 'i', "jsonb", "bytea")
	add("walle.json", 'i', "jsonb", "text")
	add("walle.command", 'i', "bytea", "bytea")
	add("walle.command_name", 'i', "text", "bytea")
}
