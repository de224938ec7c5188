package pgfront_test

import (
	"math/rand/v2"
	"regexp"
	"strconv"
)

// queryForms are the statements that have fast paths, and their neighbours that must not take them. A word in angle
// brackets is replaced by one of queryWords, or by a number below it. <s> is the stream.
var queryForms = []string{
	"SELECT entry_id, kind, amount, doc FROM <s> WHERE <filter> ORDER BY entry_id <direction>",
	"SELECT entry_id, n FROM <s> WHERE CASE WHEN <filter> THEN <failing> END",
	"SELECT count(*), sum(ratio), avg(amount), md5(string_agg(kind, '')) FROM <s> WHERE <filter> OR <filter>",
	"SELECT <group>, count(*), sum(ratio), sum(amount), max(doc ->> 'name') FROM <s> GROUP BY 1",
	"SELECT entry_id, doc FROM <s> ORDER BY <group> <direction>, amount <direction> LIMIT <30>",
	"SELECT k, n FROM <s> WHERE <filter> ORDER BY <group> <direction> NULLS FIRST, entry_id DESC LIMIT <90> OFFSET <9>",
	"SELECT <ends> FROM <s> WHERE <filter>",
	"WITH w AS (SELECT k, appended_at, entry_id FROM <s> WHERE <filter>) SELECT <ends> FROM w WHERE k > <50>",
	"SELECT id FROM (SELECT n, entry_id AS id FROM <s> WHERE <filter>) x ORDER BY id <direction> LIMIT <9> OFFSET <9>",
	"SELECT entry_id FROM <s> WHERE EXISTS (SELECT FROM generate_series(<50>, 400, 21) g WHERE <match>)",
	"SELECT entry_id, n + 1 FROM <s> ORDER BY entry_id <direction> LIMIT <9> OFFSET <3300>",
	"SELECT sum(n) FROM (SELECT n FROM <s> WHERE <filter> OFFSET <300>) x",
	"SELECT sum(n) FROM (SELECT n FROM <s> WHERE appended_at <= now() OFFSET <3300>) x",
	"SELECT entry_id FROM <s> WHERE <in> AND <filter> ORDER BY entry_id <direction>",
	"WITH w AS (SELECT entry_id, k, n FROM <s>) SELECT * FROM w WHERE <outside>",
	"WITH w AS (SELECT entry_id, k FROM <s>) SELECT k FROM w WHERE <outside> UNION ALL SELECT count(*) FROM w",
	"WITH w AS (SELECT k FROM <s>) SELECT (SELECT count(*) FROM w WHERE k IN (SELECT k + 1 FROM w WHERE k = <50>))",
	"SELECT * FROM (SELECT entry_id, k FROM <s> <union> SELECT n, k::bigint FROM <s> WHERE <filter>) x WHERE <outside> ORDER BY 1, 2",
	"SELECT * FROM (SELECT k, max(entry_id) AS entry_id, sum(ratio) FROM <s> GROUP BY <sets>) x WHERE <outside> ORDER BY 1, 2, 3",
	"SELECT k, count(*) FROM <s> GROUP BY <sets> HAVING k = <50> AND count(*) > <9> ORDER BY 2",
	"SELECT * FROM (SELECT DISTINCT ON (k) k, entry_id FROM <s> ORDER BY k, entry_id DESC) x WHERE <outside>",
	"SELECT * FROM (SELECT DISTINCT ON (n) n, k, entry_id FROM <s> ORDER BY n, entry_id DESC) x WHERE k = <50>",
	"SELECT * FROM (SELECT k, entry_id, count(*) OVER (PARTITION BY <group>) FROM <s>) x WHERE <outside> ORDER BY 2",
	"SELECT * FROM (SELECT k, entry_id FROM <s> ORDER BY amount LIMIT 500) x WHERE <outside>",
	"WITH w AS (SELECT * FROM generate_series(0, 60, 3) g <join> <s> ON g = k) SELECT g, entry_id FROM w WHERE <outside> ORDER BY 2",
	"SELECT g, (SELECT c FROM (SELECT k, count(*) AS c FROM <s> GROUP BY k) x WHERE k = g) FROM generate_series(48, 50) g",
	"SELECT entry_id, n FROM <s> WHERE <where> ORDER BY entry_id <direction>, n LIMIT <300>",
	"WITH w AS (SELECT *, 1 / (k + 1) FROM <s>) SELECT count(*), sum(n), min(entry_id) FROM w WHERE <where>",
	"SELECT g, entry_id FROM generate_series(<400>, 3300, 700) g <loop> <s> ON <near> ORDER BY 1, 2",
	"SELECT count(*), sum(g), sum(n) FROM generate_series(1, <50>, 3) g, (VALUES ('k<7>')) v(x), <s> WHERE n = g AND kind = x",
	"SELECT count(*), sum(k) FROM generate_series(1, 60) g <join> <s> ON n = g JOIN (VALUES ('k<7>')) v(x) ON kind = x",
}

var queryWords = map[string][]string{
	"loop": {"JOIN", "LEFT JOIN"},
	"near": {"entry_id BETWEEN g - <9> AND g + <9>", "k = g % 50 OR k = g % 7", "entry_id = g OR g < 200 AND k = 1",
		"entry_id = g AND k > <50> OR entry_id = g AND n > <100>"},
	"where": {"<range> OR <range>", "<2> = 0 OR <range>", "NOT (<range> OR <range>)", "(<where>) AND (<where>)",
		"CASE WHEN <2> = 0 THEN <range> ELSE <range> END"},
	"range": {"entry_id < <600>", "entry_id BETWEEN <3000> AND <3000>", "(entry_id, k) >= (<3100>, <50>)", "k = <50>",
		"k = NULL", "appended_at::date = current_date - <2>", "appended_at > (SELECT max(appended_at) FROM <s> WHERE entry_id < <3000>)"},
	"direction": {"ASC", "DESC"},
	"union":     {"UNION ALL", "UNION", "EXCEPT", "INTERSECT"},
	"match":     {"g = k", "g + 1 = entry_id", "g = n AND g = k", "g = k + 1", "g = k AND g > n"},
	"join":      {"JOIN", "LEFT JOIN", "FULL JOIN"},
	"group":     {"k", "n", "kind", "amount", "late", "doc -> 'n'"},
	"sets":      {"k", "k, kind", "ROLLUP (k)", "k, CUBE (kind)"},
	"ends": {"max(entry_id)", "min(entry_id)", "min(entry_id), max(entry_id), max(appended_at)", "max(entry_id), count(*)",
		"max(entry_id) FILTER (WHERE k = 3)"},
	"failing": {"1 / (entry_id - <3000>) < 2", "CASE WHEN entry_id > <4000> THEN 1 / 0 ELSE 1 END = 1"},
	"filter": {"n = <110>", "n % 7 = <7>", "kind = 'k<7>'", "kind ~ '[<7>5]$'", "kind IN ('k1', lower('K<7>'))", "amount > <400>",
		"late <> <7>", "n IS NULL", "doc ->> 'name' = md5('<40>')", `doc @> '{"n": <40>}'`, `doc @> '{"tags": [<5>]}'`,
		"doc -> 'tags' ->> 0 = '<5>'", "appended_at > now() - interval '1 day' AND ratio < 0.<9>",
		"kind || current_user > 'k<7>'", "n > (SELECT <100>)", "coalesce(nullif(n, <9>), k) BETWEEN 3 AND <50>"},
	"in": {"k IN (SELECT <50> UNION SELECT NULL)", "k IN (SELECT n FROM <s> WHERE k = <50>)", "k NOT IN (SELECT <50>)",
		"k IN (SELECT 1 WHERE false)", "(k IN (SELECT <50>) OR k = <50>)", "k IN (SELECT generate_series(10010, 0, -1))",
		"entry_id IN (SELECT max(entry_id) FROM <s> GROUP BY k)", "entry_id IN (SELECT generate_series(1, 3000, 31 + <300>))"},
	"outside": {"k = <50>", "k IN (<50>, <50>)", "k = (SELECT <50>)", "<in>", "entry_id = <400>", "entry_id BETWEEN <400> AND <800>",
		"k = <50> AND entry_id > <3000>"},
}

var queryWord = regexp.MustCompile(`<\w+>`)

// randomQuery fills in a form, except for <s>.
func randomQuery(rng *rand.Rand, form string) string {
	return queryWord.ReplaceAllStringFunc(form, func(word string) string {
		name := word[1 : len(word)-1]
		if limit, err := strconv.Atoi(name); err == nil {
			return strconv.Itoa(rng.IntN(limit))
		}
		if choices := queryWords[name]; choices != nil {
			return randomQuery(rng, choices[rng.IntN(len(choices))])
		}
		return word
	})
}
