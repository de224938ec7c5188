#!/bin/sh
# Writes tables/*.tsv, relations.tsv, tokens.tsv, keywords.tsv, zones.tsv and settings.tsv from the catalog of a running
# PostgreSQL 15 with a new database:   dump.sh 'host=127.0.0.1 user=postgres'
set -eu
dsn=${1:?usage: dump.sh DSN}
cd "$(dirname "$0")"
ask() { psql -X -q -At "$dsn" -c "$1"; }

# table NAME [CONDITION] writes a catalog table with a header. Functions stand as OIDs, trees as the text that
# PostgreSQL makes of them, and the schema information_schema, whose OID differs, as 13000. Rights are left out.
table() {
  columns=$(ask "
    select string_agg(case
      when atttypid = 'regproc'::regtype then format('%1\$I::oid as %1\$I', attname)
      when atttypid = 'aclitem[]'::regtype or attname = 'typdefaultbin' then format('null as %I', attname)
      when attname = 'proargdefaults' then 'pg_get_expr(proargdefaults, 0) as proargdefaults'
      when attname = 'prosqlbody' then 'pg_get_function_sqlbody(oid) as prosqlbody'
      when attname ~ 'namespace\$' then format('case %1\$I when ''information_schema''::regnamespace then 13000 else %1\$I end as %1\$I', attname)
      else quote_ident(attname) end, ', ' order by attnum)
    from pg_attribute where attrelid = '$1'::regclass and attnum > 0")
  ask "copy (select $columns from $1 where ${2:-true} order by 1, 2, 3) to stdout (header)" >"tables/$1.tsv"
}
table pg_type "typrelid = 0 and not exists (select from pg_type e where e.oid = pg_type.typelem and e.typrelid <> 0)" # no row types
for name in pg_aggregate pg_am pg_amop pg_amproc pg_cast pg_conversion pg_opclass pg_operator pg_opfamily \
  pg_range pg_ts_config pg_ts_config_map pg_ts_dict pg_ts_parser pg_ts_template; do
  table $name
done
table pg_collation "collname in ('default', 'C', 'POSIX')"
table pg_language "lanname <> 'plpgsql'"
table pg_proc "proname !~ '^plpgsql|^_pg_truetyp'" # the latter take rows of tables
table pg_description "classoid <> 'pg_extension'::regclass and (classoid <> 'pg_collation'::regclass or objoid in (100, 950, 951))"

dump() { ask "copy ($2) to stdout" >"$1.tsv"; }
dump relations "
  select n.nspname, c.relname, c.oid, c.relkind, a.attname,
         case when t.typtype = 'd' then t.typbasetype when a.atttypid = 'regproc[]'::regtype then 1008 else a.atttypid end, a.attnotnull
  from pg_class c join pg_namespace n on n.oid = c.relnamespace join pg_attribute a on a.attrelid = c.oid join pg_type t on t.oid = a.atttypid
  where n.nspname in ('pg_catalog', 'information_schema') and c.relkind in ('r', 'v') and a.attnum > 0 and not attisdropped
  order by 1, 2, a.attnum"
dump tokens "select * from ts_token_type('default')"
dump keywords "select word, catcode, barelabel from pg_get_keywords() order by word collate \"C\""
dump zones "
  select name from pg_timezone_names
  where name !~ '^(posix|right)/' and name not in ('localtime', 'posixrules', 'Factory')
  order by name collate \"C\""
# What a session may SET has the value that it begins with; the rest depends on the machine.
dump settings "
  select name, context, vartype, coalesce(unit, ''), coalesce(min_val, ''), coalesce(max_val, ''), coalesce(array_to_string(enumvals, ','), ''),
         coalesce(case when context in ('user', 'superuser') and source <> 'client' then reset_val else boot_val end, ''), category, short_desc
  from pg_settings
  where name <> 'extension_destdir' -- Debian's own
  order by name collate \"C\""
