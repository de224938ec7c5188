package main

// simplest holds, for each kind of query, the select list that replaces the generated one when the query is shrunk.
var simplest = map[string]string{
	"rows": "select entry_id, appended_at, k, x", "column": "select k", "value": "select max(k)", "existence": "select",
}

// forms is the grammar of nested.go. A word in braces is another entry, a part that nesting.part makes, or a list of
// alternatives. @ is one alias throughout its form. Every LIMIT follows a total order, so that there is one right answer.
var forms = map[string][]string{
	"rows": {
		"select @.entry_id, @.appended_at, @.k, @.x FROM{where}",
		"select @.entry_id, @.appended_at, @.k, {number} FROM{where}",
		"select {own}.entry_id, {any}.appended_at, {number}, {number} FROM{where}",
		"select @.entry_id, @.appended_at, {own}.k, {number} FROM{where} order by {order}{limit}",
		"select distinct @.k, {moment}, @.k, {number} FROM{where}",
		"select distinct on (3) @.entry_id, @.appended_at, @.k, {number} FROM{where} order by 3, {order}",
		"select {min|max}(@.entry_id), max(@.appended_at), @.k, {aggregate} FROM{where} group by {@.k|@.k|rollup (@.k)}",
		"select count(*), min(@.appended_at), @.k, {outer} FROM{where} group by @.k having {@.k|count(*)} {op} {outer}",
		"select {min|max}(@.entry_id), {min|max}(@.appended_at), {outer}, {outer} FROM{where}",
		"select @.entry_id, @.appended_at, @.k, {window} over (partition by {number} order by {number}) FROM{where}",
	},
	"column": {"select {number} FROM{where}", "select {own}.{id} FROM{where}", "select {aggregate} FROM{where} group by @.k"},
	"value": {
		"select {aggregate} FROM{where}", "select {aggregate} FROM where {link}{| and @.x > 2}",
		"select coalesce({aggregate}, 0) + {outer} FROM where {link} and {condition}",
		"select {aggregate} FROM where {link} having count(*) {op} 1",
		"select {number} FROM{where} order by 1{direction} limit 1",
	},
	"existence": {
		"select FROM where {link}", "select 1 FROM where {link} and {condition}", "select {number} FROM{where}",
		"select {aggregate} FROM where {link}", "select FROM where {link}{limit}",
	},
	"step": { // the step of the recursive query @
		"select entry_id, appended_at, k, (x + {outer}) % 3 from @",
		"select s.entry_id, s.appended_at, s.k, s.x from @ join {stream} s on s.{id} = @.x",
		"(with p as (select * from @) select entry_id, appended_at, k, (select max(x) + 1 from p) % 4 from p)",
	},
	"on": {
		"LEFT.{id} = RIGHT.{id}", "LEFT.{id} = RIGHT.{id}", "LEFT.{id} = RIGHT.{id} and {condition}", "{condition}",
		"RIGHT.entry_id between LEFT.{id} - 1 and LEFT.{id} + 1", "RIGHT.appended_at {op} LEFT.appended_at",
		"(LEFT.k = RIGHT.k and {condition} or LEFT.k = RIGHT.k and {condition})",
	},
	"filter": {"", " where {condition}", " where {condition}", " where {link}", " where {condition} and {condition}"},
	"link":   {"{own}.{id} = {outer}"},
	"plain condition": {
		"{link}", "{own}.{id} = {any}.{id}", "{own}.{id} = {own}.{id}", "{number} {op} {number}", "{number} is {|not }null",
		"{own}.{id} {op} {outer}", "{outer} {op} {own}.entry_id", "{own}.entry_id {|not }between {outer} and {outer} + 4",
		"{own}.{id} {|not }in ({outer}, {outer}, {n})", "{own}.{id} is {|not }distinct from {outer}",
		"({condition} or {condition})", "({condition} or {condition} and {condition})", "not ({condition})",
		"({outer} is null or {own}.{id} {op} {outer})", "({own}.entry_id < {n} or {own}.entry_id > {outer})",
		"({own}.x > 2 and {condition} or {own}.x > 2{| and $1 > 3})", "{outer} {op} {outer}",
		"{own}.appended_at {op} {moment}", "{own}.appended_at::date {op} {moment}::date{|| + 1| - 1}",
		"date_trunc('{day|microseconds}', {own}.appended_at) {op} date_trunc('{day|microseconds}', {moment})",
		"({own}.appended_at, {own}.entry_id) {op} ({moment}, {outer})", "({own}.{id}, {own}.{id}) {op} ({outer}, {outer})",
	},
	"subquery condition": {
		"exists ({existence})", "not exists ({existence})", "{own}.{id} {op} ({value})",
		"{own}.{id} {in|in|not in|> any|<= all} ({column})",
	},
	"plain number": {
		"{own}.{id}", "{own}.{id}", "{own}.x", "{any}.{id}", "{outer}", "({number} {+|-} {number})", "({own}.{id} % 3)",
		"coalesce({own}.x, {number})", "case when {condition} then {number} end", "(60 {+|-|/} {own}.x)",
	},
	"subquery number": {
		"({value})", "({value})", "cardinality(array({column}))::int8",
		"(with p as ({column}), q(n) as (select count(*) from p) select {n from q|(select n from q)|a.n + b.n from q a, q b})",
	},
	"aggregate": {
		"count(*)", "{min|max|count}({own}.{id})", "sum({own}.x + {number})::int8", "count(distinct {own}.{id})",
		"count({own}.k) filter (where {condition})",
	},
	"window":    {"rank()", "count(*)", "max({number})"},
	"constant":  {"{n}::int8", "{n}::int8", "{n}::int8", "{n}::int8", "$1", "{$1|$2|null::int8}"},
	"id":        {"entry_id", "k", "x"},
	"op":        {"=", "<>", "<", "<=", ">", ">="},
	"direction": {"", "", " desc", " desc", " desc nulls last", " nulls first"},
	"order":     {"1{direction}, 2, 3, 4", "2{direction}, 1{direction}, 3, 4", "4{direction}, 3, 2, 1"},
	"limit":     {" limit {n}", " limit 1", " limit abs({outer})", " limit 3 offset abs({outer})"},

	// Equalities and bounds imply each other here, though not for the rows that an outer join leaves unmatched.
	"chain": {
		"select count(*), sum(r.entry_id), sum(s.entry_id) from {stream} r {join} {stream} s on {tie} where {tie or bound}{and bound}",
		"select count(*), sum(r.entry_id), sum(s.entry_id), sum(t.entry_id) from {three joined} where {r|s|t}.{id} {op} {n}{and bound}",
	},
	"three joined": {
		"{stream} r {join} {stream} s on {tie} {join} {stream} t on {third tie}",
		"{stream} t {join} ({stream} r {join} {stream} s on {tie}) on {third tie}",
	},
	"join":         {"join", "left join", "right join", "full join"},
	"tie":          {"r.{id} = s.{id}{and bound}{and bound}"},
	"third tie":    {"t.{id} = {r|s}.{id}{and bound}", "t.{id} = {r|s}.{id} and t.{id} = {r|s|t}.{id}"},
	"and bound":    {"", " and {tie or bound}"},
	"tie or bound": {"{r|s}.{id} = {r|s}.{id}", "r.{id} = s.{id}", "{r|s}.{id} {op} {n}", "{r|s}.{id} {in (1, 3)|= $1|is null}"},

	// These forms read the stream that does not fit into a small work_mem. None of them compares each row with all
	// other rows.
	"large": {
		"select count(*), sum(r.x) from large r where {|not }exists (select from large s where {pair})",
		"select sum((select {count|min|sum}(s.x) from large s where {pair})) from large r",
		"select count(*), sum(r.x * s.k) from large r {|left |right |full }join large s on {pair}{where}",
		"select count(*), sum(t.x) from large r, {stream} t, large s where {pair} and t.{id} = s.{id} and {condition}",
		"select r.{id}, {aggregate}, {aggregate} from large r{where} group by {1|rollup (1)} order by 2 desc, 3, 1 limit 9",
		"select r.entry_id, s.entry_id from large r {|left |right }join large s on {pair} order by {r|s}.entry_id{direction}, 1, 2 limit {n}",
		"select r.entry_id, {window} over (order by r.entry_id{direction}) from large r{where} order by 1{direction} limit {n}",
		"select entry_id, k from large r{where} union all select entry_id, x from large order by 1{direction}, 2 limit {n} offset {n}",
		"select count(*), sum(r.x * s.k) from {stream} s {|left |right }join large r on {pair} or r.{id} between s.{id} and s.{id} + {n}",
		"select r.entry_id, {window} over (partition by r.{id} order by {number}) from large r order by 2, 1 offset 690",
		"select count(*), sum(x) from (select k, x from large r{where} {union|intersect all|except} select x, k from large) u",
	},
	"pair": {"s.{id} = r.{id}", "s.{id} = r.{id} and s.{id} {op} r.{id}", "s.{id} = r.{id} + 1 and s.x % 3 = 0"},

	// Several shortcuts begin only after a plan has repeated a part often enough: a recursion keeps the table that it
	// joins with, and a subquery hashes or sorts its stream. These forms run long enough for that, and nest one
	// shortcut inside another.
	"long run": {
		"with recursive r(n, v) as ({walk}) select count(*), sum(n * v) from r",
		"with recursive r(n, v) as ({walk}) select count(*), sum(n * v) from r",
		"select n, {found} from {places} r order by {v|v % 7|n}{direction}, n {page}",
		"select n, f from (select n, v, {found} as f from {places} r) p order by v{direction}, n {page}",
		"select n, f from (select n, {found} as f, {found} as g from {places} r order by {g|v}{direction}, n) p {page}",
		"select distinct on (v % 5) n, {found} from {places} r order by v % 5, n{direction}",
		"select count(*), sum(n * {found}) from (select entry_id as n, k % 150 as v from large) r",
		"select g, (with recursive r(n, v) as ({walk}) select sum(n * v) + g from r where v > g) from generate_series(1, 3) g",
	},
	// A subquery in the select list runs after ORDER BY, DISTINCT ON and OFFSET have chosen the rows.
	"places": {"(select entry_id as n, k % 150 as v from large)", "(select entry_id as n, x as v from indexed)"},
	"page":   {"limit {n}", "limit 3 offset {n}", "limit 3 offset 100"},

	"walk": {"select 0::int8, {n}::int8 {union|union all} ({walk step})"},
	"walk step": {
		"select n + 1, {next} from {walk join} order by {s.entry_id|s.k|s.x|s.appended_at|2}{direction}, s.entry_id, 2 {first}",
		"select n + 1, {next} from {walk join} order by s.entry_id{direction}, 2 {first}",
		"select n + 1, {next} from r {join|left join} indexed s on s.entry_id = r.v + 1{walk filter} where n < 120",
		"select distinct on (n) n + 1, {next} from {walk join} order by n, s.{id}{direction}, s.entry_id, 2",
		"select n + 1, {min|max}(v) from (select n, {next} as v from {walk join}) p group by n",
		"select n + 1, v from (select n, {next} as v, rank() over (order by s.entry_id{direction}) from {walk join}) p where rank = 1",
		"select n + 1, (coalesce({found}, 0) + n) % 150 from r where n < 120",
	},
	"walk join": {
		"r {join|join|left join} {walked} s on s.{id} = r.v where n < 120{walk filter}",
		"{walked} s {join|right join} r on s.{id} = r.v where n < 120{walk filter}",
	},
	"walked":      {"indexed", "indexed", "indexed", "large", "(select * from indexed where x % 5 > 0)"},
	"walk filter": {"", "", "", " and s.entry_id % 7 <> n % 7", " and s.x <> 3", " and (n % 9 = 0 or {found} is not null)"},
	"next":        {"(coalesce(s.{id}, 0) + n) % 150", "(coalesce(s.{id}, 0) + n) % 150", "(coalesce({found}, 0) + n) % 150"},
	"first":       {"limit 1", "limit 1", "limit 2", "limit 1 offset 1"},
	"found": {
		"(select {min|max|count}(t.{id}) from {indexed|large} t where t.{id} = r.v)",
		"(select t.entry_id from {indexed|large} t where t.{id} = r.v order by t.{id}{direction}, 1 limit 1)",
		"(select t.x from {indexed|large} t where t.x {<|<=|>|>=} r.v order by 1{direction} limit 1)",
		"(select t.entry_id from indexed t join large u on u.k = t.x where t.k = r.v order by {t|u}.entry_id{direction}, 1 limit 1)",
		"(exists (select from {indexed|large} t where t.{id} = r.v and t.entry_id > r.n))::int",
	},

	// tick counts its calls within the statement, so one call more or less changes all later values.
	"tick": {"set_config('application_name', (current_setting('application_name')::int + 1)::text, true)::int"},
	"single draw": {
		"({tick} * 7 % 5)", "({tick} % 3)", "({tick} * 5 % 11)", "(select {tick} % 4 + r.entry_id % 2)",
	},
	"form with draws": {
		"case {drawn} when 0 then 5 when 1 then {drawn} when 2 then 3 else 1 end", "coalesce(nullif({drawn}, 1), 9)",
		"(({drawn}, {drawn}) {op} (1, {drawn}))::int", "({drawn} {|not }in (1, 2))::int", "({drawn} between 1 and 3)::int",
		"greatest({drawn}, 2)", "({drawn} is distinct from 1)::int", "(array[{drawn}, 4])[1 + {drawn} % 2]",
		"coalesce(('[1]'::text::jsonb ->> {drawn}::text)::int, 2)",
		"(with w as (select {drawn} + r.entry_id as d) select p.d + 2 * q.d from w p, w q)",
	},
	"counting": {"select array(select q::text from ({drawing}) q), {tick}"},
	"drawing": {
		"select {drawn}, {drawn} from {stream} r", "select r.entry_id from {stream} r where {drawn} > 1",
		"select {drawn} as d, r.entry_id from {stream} r order by {d|1}{direction}, 2{| limit 3}",
		"select {drawn} + {tick} from {stream} r order by r.x, r.entry_id{| limit 3| limit 2 offset 2}",
		"select distinct {drawn} from {stream} r order by 1",
		"select distinct on (1) {drawn}, r.entry_id from {stream} r order by 1, 2",
		"select {drawn}, count(*) from {stream} r group by 1 order by 1",
		"select sum({drawn}), sum({drawn}) from {stream} r", "select array_agg(distinct {drawn}) from {stream} r",
		"select rank() over w, count(*) over w, r.entry_id from {stream} r window w as (order by {drawn}) order by 3",
		"select r.entry_id from {stream} r order by r.x, 1 {limit|limit 2 offset} {tick}",
		"select d, d from (select {drawn} as d from {stream} r) s where d > 1 or d = 0",
		"with w as (select {drawn} as d, r.k from {stream} r) select {d|1|d + d} from w where k > {n} / 4",
	},
}
