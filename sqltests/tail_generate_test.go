package sqltests_test

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// This file generates the statements of TestTailRule, each part together with its model.

// modelBranch is a branch of UNION ALL: a source of entries t, and some reads of streams for each of them.
type modelBranch struct {
	sql        string
	streams    map[string][]modelEntry // what the branch sees: the present, or a copy of the snapshot
	stream     string
	next, last int // the ids of its unread entries
	reads      []modelRead

	isHistory    bool
	hasHistory   bool // its source is a history and a tail
	isPage       bool // it ends with its first entries
	waits        bool // and holds up the other branches meanwhile
	asksEarlier  bool // its tail lacks a first entry that it needs
	mayBeRefused bool
}

func (b *modelBranch) unread() []modelEntry {
	entries := b.streams[b.stream]
	if end := min(b.last, len(entries)); b.next <= end {
		return entries[b.next-1 : end]
	}
	return nil
}

func (b *modelBranch) markRead() {
	unread := len(b.unread())
	b.next += unread
	if b.isPage && unread > 0 {
		b.last = 0
	}
}

// values has one value for each row that an entry makes.
func (b *modelBranch) values(e modelEntry) []int {
	values := []int{0}
	for _, read := range b.reads {
		var combined []int
		for _, value := range values {
			for _, found := range read.values(e, b.streams[read.stream]) {
				combined = append(combined, 100*value+found)
			}
		}
		values = combined
	}
	return values
}

func (w *tailWorld) branch(n int) *modelBranch {
	b := &modelBranch{streams: w.streams, stream: pickOne(w, tailStreams...), last: math.MaxInt}
	from, where, value := w.source(b), []string{"t.entry_id IS NOT NULL"}, "0"
	for i := range pickOne(w, 0, 1, 1, 1, 2) {
		read := w.read(b, fmt.Sprint("o", i))
		b.reads, b.mayBeRefused = append(b.reads, read), b.mayBeRefused || (read.mayBeRefused && !b.isHistory)
		if read.from != "" {
			from = strings.Replace(read.from, "…", from, 1)
		}
		if read.where != "" {
			where = append(where, read.where)
		}
		value = fmt.Sprintf("100 * (%s) + %s", value, read.value)
	}
	b.sql = fmt.Sprintf("(SELECT %d, t.entry_id, (%s)::int FROM %s WHERE %s)", n, value, from, strings.Join(where, " AND "))
	return b
}

// source chooses where the entries t come from.
func (w *tailWorld) source(b *modelBranch) string {
	other := pickOne(w, tailStreams...)
	end := len(w.streams[b.stream])
	start := min(end+1, len(w.streams[other])) // what $start yields at the snapshot
	var text string
	switch b.next = end + 1; w.IntN(14) {
	case 0, 1:
		text = "tail('$s') t"
	case 2:
		b.next = 1 + w.IntN(end+1)
		text = fmt.Sprintf(pickOne(w, "tail('$s', %d) t", "(SELECT * FROM tail('$s') WHERE entry_id >= %d) t"), b.next)
	case 3:
		b.next, text = start, pickOne(w, "tail('$s', $start) t", "(SELECT * FROM tail('$s') WHERE entry_id >= $start) t")
	case 4:
		b.next, text = start, "(SELECT x.* FROM $start p(next), tail('$s', next) x) t"
	case 5:
		text = "(SELECT x.* FROM unnest('{$s}'::text[]) name, tail(name) x(entry_id bigint, k int, v int)) t"
	case 6:
		text = "(WITH w AS " + pickOne(w, "", "MATERIALIZED ") + "(SELECT * FROM tail('$s')) SELECT * FROM w) t"
	case 7:
		b.next, b.hasHistory, text = 1, true, "(TABLE $s UNION ALL SELECT * FROM tail('$s')) t"
	case 8, 9:
		b.next, b.isHistory, b.streams, text = 1, true, maps.Clone(w.streams), "$s t"
	case 10:
		b.last = end + 2
		text = fmt.Sprintf(pickOne(w, "(SELECT * FROM tail('$s') WHERE entry_id <= %d) t", "(SELECT * FROM tail('$s') LIMIT %d - $end) t"), b.last)
	case 11:
		b.last, b.waits = end+2, true
		text = "((SELECT entry_id, k FROM tail('$s') LIMIT 2) EXCEPT SELECT 0, 0) t"
	case 12:
		b.isPage, b.waits, text = true, true, "walle.read('$s', '$end', wait => '1h') t"
	case 13:
		b.next, b.asksEarlier = 1, true
		text = "(SELECT * FROM tail('$s') WHERE " + pickOne(w, "appended_at > '2000-01-01'", "entry_id > 0 OR k < 0") + ") t"
	}
	return strings.NewReplacer("$start", fmt.Sprintf("(SELECT least(count(*), %d) FROM %s)", end+1, other),
		"$s", b.stream, "$end", fmt.Sprint(end)).Replace(text)
}

// modelRead reads a stream for each entry. In from, … stands for the items so far.
type modelRead struct {
	stream             string
	from, where, value string
	values             func(t modelEntry, rows []modelEntry) []int
	mayBeRefused       bool
}

// readForm is a way to read the rows o that match t. $match is that condition, and $filter the part of it without t.
type readForm struct {
	from, where, value string
	values             func(matches []int) []int // gets the v of each matching row

	negative bool // an entry may not find itself
	byKey    bool // it has only the key and $filter
	once     bool // it would be read only once
}

func ifAny(matches []int) []int   { return slices.Repeat([]int{0}, min(1, len(matches))) }
func ifNone(matches []int) []int  { return slices.Repeat([]int{0}, 1-min(1, len(matches))) }
func each(matches []int) []int    { return matches }
func counted(matches []int) []int { return []int{len(matches)} }
func orNine(matches []int) []int {
	return append(matches, slices.Repeat([]int{9}, len(ifNone(matches)))...)
}

var readForms = []readForm{
	{from: "… JOIN $r $o ON $match", value: "$o.v", values: each},
	{from: "$r $o JOIN (… CROSS JOIN (SELECT) $o_) ON $match", value: "$o.v", values: each},
	{from: "… LEFT JOIN $r $o ON $match", value: "coalesce($o.v, 9)", values: orNine},
	{from: "… JOIN (SELECT * FROM $r ORDER BY v) $o ON $match", value: "$o.v", values: each},
	{from: "… CROSS JOIN LATERAL (SELECT v FROM $r $o WHERE $match) $o", value: "$o.v", values: each},
	{from: "… LEFT JOIN (SELECT k, count(*) n FROM $r $o WHERE $filter GROUP BY k) $o ON $o.k = t.k",
		value: "coalesce($o.n, 0)", values: counted, byKey: true},
	{from: "… JOIN (WITH w AS (TABLE $r) SELECT x.* FROM w x JOIN w USING (entry_id)) $o ON $match", value: "$o.v", values: each},
	{value: "(SELECT count(*) FROM $r $o WHERE $match)", values: counted},
	{where: "EXISTS (SELECT FROM $r $o WHERE $match)", values: ifAny},
	{where: "t.k IN (SELECT k FROM $r $o WHERE $match)", values: ifAny},
	{where: "t.k IN (SELECT k FROM $r $o WHERE $filter)", values: ifAny, byKey: true},
	{where: "(SELECT t.k IN (SELECT k FROM $r $o WHERE $filter))", values: ifAny, byKey: true},
	{where: "NOT EXISTS (SELECT FROM $r $o WHERE $match)", values: ifNone, negative: true},
	{from: "… LEFT JOIN $r $o ON $match", where: "$o.k IS NULL", values: ifNone, negative: true},
	{where: "t.k NOT IN (SELECT k FROM $r $o WHERE $filter)", values: ifNone, negative: true, byKey: true},

	{where: "t.k = ANY (ARRAY(SELECT k FROM $r $o WHERE $filter))", values: ifAny, byKey: true, once: true},
	{where: "(SELECT array_agg(k) FROM $r $o WHERE $filter) @> ARRAY[t.k]", values: ifAny, byKey: true, once: true},
	{where: "t.k IN (SELECT k FROM $r $o WHERE $filter AND random() < 2)", values: ifAny, byKey: true, once: true},
	{from: "$r $o LEFT JOIN (… CROSS JOIN (SELECT) $o_) ON $match", value: "$o.v", values: each, once: true},
	{from: "… JOIN (WITH w AS MATERIALIZED (TABLE $r) SELECT x.* FROM w x JOIN w USING (entry_id)) $o ON $match",
		value: "$o.v", values: each, once: true},
}

func (w *tailWorld) read(b *modelBranch, alias string) modelRead {
	form, stream := pickOne(w, readForms...), pickOne(w, tailStreams...)
	skipped, isEarlier := w.IntN(5), !form.byKey && stream == b.stream && w.IntN(3) > 0
	match := "$o.k = t.k AND $filter"
	if isEarlier {
		match += " AND $o.entry_id < t.entry_id"
	}
	fill := func(text string) string {
		text = strings.ReplaceAll(strings.ReplaceAll(text, "$match", match), "$filter", fmt.Sprint("$o.v <> ", skipped))
		return strings.NewReplacer("$o", alias, "$r", stream).Replace(text)
	}
	values := func(t modelEntry, rows []modelEntry) []int {
		var matches []int
		for _, o := range rows {
			if o.k == t.k && o.v != skipped && (!isEarlier || o.id < t.id) {
				matches = append(matches, o.v)
			}
		}
		return form.values(matches)
	}
	return modelRead{stream: stream, from: fill(form.from), where: fill(form.where), value: cmp.Or(fill(form.value), "0"), values: values,
		mayBeRefused: form.once || (form.negative && stream == b.stream && !isEarlier)}
}
