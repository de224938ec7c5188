package query

import (
	"strings"
	"testing"

	"github.com/walle-log/walle/query/relation"
)

// listingResolver counts how often all relations are listed.
type listingResolver struct {
	memResolver
	lists *int
}

func (l listingResolver) Relations() []relation.Relation {
	*l.lists++
	return l.memResolver.Relations()
}

// TestFindRelation fails where a statement about one relation makes the rows of all, or has other rows
// than if it did.
func TestFindRelation(t *testing.T) {
	long := strings.Repeat("x", 62)
	for _, c := range []struct {
		sql, want string
		lists     int
	}{
		// psql's \d s
		{sql: `select c.oid, n.nspname, c.relname from pg_catalog.pg_class c left join pg_catalog.pg_namespace n on n.oid = c.relnamespace
			where c.relname operator(pg_catalog.~) '^(s)$' collate pg_catalog.default and pg_catalog.pg_table_is_visible(c.oid) order by 2, 3`, want: "16500 | public | s"},
		{sql: `select c.relkind, am.amname from pg_class c left join pg_class tc on c.reltoastrelid = tc.oid left join pg_am am on c.relam = am.oid
			where c.oid = '16500'`, want: "r | heap"},
		{sql: "select a.attname from pg_attribute a where a.attrelid = '16500' and a.attnum > 0 and not a.attisdropped order by a.attnum",
			want: "entry_id\nterm\nappended_at\ndata"},
		{sql: `select c2.relname, contype from pg_catalog.pg_class c, pg_catalog.pg_class c2, pg_catalog.pg_index i
			left join pg_catalog.pg_constraint con on (conrelid = i.indrelid and conindid = i.indexrelid and contype in ('p','u','x'))
			where c.oid = '16500' and c.oid = i.indrelid and i.indexrelid = c2.oid order by i.indisprimary desc, c2.relname`, want: "s_pkey | p"},
		{sql: "select c.oid::regclass from pg_class c, pg_inherits i where c.oid = i.inhparent and i.inhrelid = '16500' and c.relkind != 'p'"},
		// JDBC's getColumns and getPrimaryKeys
		{sql: `select n.nspname, c.relname, a.attname, t.typname from pg_catalog.pg_namespace n join pg_catalog.pg_class c on (c.relnamespace = n.oid)
			join pg_catalog.pg_attribute a on (a.attrelid = c.oid) join pg_catalog.pg_type t on (a.atttypid = t.oid)
			left join pg_catalog.pg_attrdef def on (a.attrelid = def.adrelid and a.attnum = def.adnum)
			where c.relkind in ('r', 'p') and a.attnum > 0 and n.nspname like 'public' and c.relname like 's' and a.attname like 'te%'`, want: "public | s | term | int8"},
		{sql: `select ct.relname, a.attname, ci.relname from pg_catalog.pg_class ct join pg_catalog.pg_attribute a on (ct.oid = a.attrelid)
			join pg_catalog.pg_namespace n on (ct.relnamespace = n.oid) join pg_catalog.pg_index i on (a.attrelid = i.indrelid)
			join pg_catalog.pg_class ci on (ci.oid = i.indexrelid) where ct.relname = 's' and i.indisprimary and a.attnum = 1`, want: "s | entry_id | s_pkey"},
		{sql: "select column_name from information_schema.columns where table_schema = 'public' and table_name = 's' and ordinal_position < 3", want: "entry_id\nterm"},
		{sql: "select relname from pg_class where relname = any('{s,nodes,pg_am,none}') order by 1", want: "nodes\npg_am\ns"},
		{sql: "select relname from pg_class where relname = 's_pkey'", want: "s_pkey"},
		{sql: "select relname from pg_class where oid = 's_pkey'::regclass", want: "s_pkey"},
		{sql: "select conname from pg_constraint where conname = 's_pkey'", want: "s_pkey"},
		{sql: "select attname from pg_attribute where attrelid = 's_pkey'::regclass", want: "entry_id"},
		{sql: "select relname from pg_class where relname like 'pg\\_am'", want: "pg_am"},
		{sql: "select relname from pg_class where relname like '" + long[:58] + "_pkey'", want: long[:58] + "_pkey", lists: 1},
		{sql: "select relname from pg_class where relname = '" + long + "'", want: long},
		{sql: "select relname from pg_class where relname ~ '^(s|t)$' order by 1", want: "s\nt", lists: 1},
		{sql: "select relname from pg_class where relname like 's_pkey_'", lists: 1},
		{sql: "select count(*) from pg_class a left join pg_class b on a.oid = b.oid where a.relname <> b.relname", want: "0", lists: 1},
	} {
		env, lists := memEnv(), 0
		all := env.Resolver.(memResolver)
		all.streams = append(all.streams, newMemStream(long, 16600, 1))
		env.Resolver = listingResolver{all, &lists}
		got := ask(env, c.sql)
		rows := mapped(got.rows, func(row []string) string { return strings.Join(row, " | ") })
		if text := strings.Join(rows, "\n"); got.err != nil || text != c.want || lists != c.lists {
			t.Errorf("%s\n%s, want %s\nall relations are listed %d times, %v", c.sql, text, c.want, lists, got.err)
		}
	}
}
