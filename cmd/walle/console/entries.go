package console

import (
	"context"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
)

const (
	entriesPerPage  = 50
	followedEntries = 300 // how many entries the live tail keeps on the screen
	// A list shows only the beginning of each value, and shows less of it if there are many columns. An opened entry
	// shows more.
	previewBytes    = 512
	previewRowBytes = 32 << 10
	valueBytes      = 64 << 10

	// A search reads windows of entries that double in size, until the page is full or searchTime is over.
	firstWindow = 1 << 10
	searchTime  = time.Second
)

// entry is a row of a stream. Its numbers are text, as the node has sent them.
type entry struct {
	ID, Term, Time string
	Fields         []field // the declared columns
}

// read returns at most limit entries of a search.
func (t *table) read(ctx context.Context, s search, d display, limit int) (entries []entry, err error) {
	declared := t.columns[entryColumns:]
	d.decodes = t.decodes && d.view != "hex"
	targets := []string{"entry_id", "term", "to_char(appended_at, 'YYYY-MM-DD HH24:MI:SS.US')"}
	for _, c := range declared {
		// concat prints a value as psql does. A cast to text would add /32 to an inet, and cut the blanks off a char(n).
		format := "CASE WHEN %[1]s IS NOT NULL THEN left(concat(%[1]s), %[2]d) END"
		if c.OID == pgtype.ByteaOID {
			format = "substr(%s, 1, %d)"
		}
		targets = append(targets, fmt.Sprintf(format, identifier(c.Name), d.neededBytes()))
	}
	sql := fmt.Sprintf("%s LIMIT %d", t.query(strings.Join(targets, ", "), s), limit)
	err = t.session.eachRow(ctx, sql, func(row [][]byte) error {
		fields := d.fields(declared, row[entryColumns:])
		entries = append(entries, entry{ID: string(row[0]), Term: string(row[1]), Time: string(row[2]), Fields: fields})
		return nil
	})
	return entries, err
}

// preview is how a list shows values.
func (t *table) preview(view string) display {
	return display{view: view, maxBytes: min(previewBytes, previewRowBytes/len(t.columns)), oneLine: true}
}

// page returns at most limit entries of a search, and the part of its span that is left for the next page.
func (t *table) page(ctx context.Context, s search, view string, limit int) (entries []entry, rest span, err error) {
	d := t.preview(view)
	began := time.Now()
	rest = s.within
	for size := int64(firstWindow); !rest.empty() && time.Since(began) < searchTime; size *= 2 {
		s.within = rest.window(size, s.oldestFirst)
		found, err := t.read(ctx, s, d, limit-len(entries))
		entries = append(entries, found...)
		if err != nil {
			return nil, rest, err
		}
		if len(entries) == limit {
			last, err := strconv.ParseInt(entries[limit-1].ID, 10, 64)
			return entries, rest.beyond(span{last, last}, s.oldestFirst), err
		}
		rest = rest.beyond(s.within, s.oldestFirst)
	}
	return entries, rest, nil
}

// window returns the first size ids of a span, in the order of reading.
func (s span) window(size int64, ascending bool) span {
	size = min(size-1, s.To-s.From)
	if ascending {
		return span{s.From, s.From + size}
	}
	return span{s.To - size, s.To}
}

// startingAt returns the part of a span from an id on, in the order of reading.
func (s span) startingAt(id int64, ascending bool) span {
	if ascending {
		return span{max(s.From, id), s.To}
	}
	return span{s.From, min(s.To, id)}
}

// beyond returns what comes after a part of a span, in the order of reading.
func (s span) beyond(read span, ascending bool) span {
	if ascending {
		return span{read.To + 1, s.To}
	}
	return span{s.From, read.From - 1}
}

type entriesView struct {
	Columns    []column // the declared ones
	Entries    []entry
	Kept       span
	ByKey      string // the generated condition, if the user has given a key
	Until      string // the time at which the list starts, if it goes backwards from there
	Next       int64  // the entry at which the next page starts; 0 if there is none
	Unsearched int64  // entries that are left, if the search has stopped before the page was full
	Cursor     string // the parameter "after" of the live tail's next poll
	// The page has all entries since the parameter "after", so they can be added to the rows on the screen.
	Joins bool
	// Entries since the parameter "after" that are not shown, because there are too many or they were trimmed.
	Passed *span
}

// MaxRows is how many rows the live tail keeps.
func (entriesView) MaxRows() int { return followedEntries }

// cursor is the position of the live tail.
type cursor struct {
	stream  uint32 // the stream's oid
	columns uint32 // a checksum of the stream's columns
	last    int64  // the stream's last entry
}

const cursorFormat = "%d:%x:%d"

func (c cursor) String() string { return fmt.Sprintf(cursorFormat, c.stream, c.columns, c.last) }

func (t *table) cursor() cursor {
	return cursor{stream: t.oid, columns: crc32.ChecksumIEEE(fmt.Append(nil, t.columns)), last: t.kept.To}
}

// followed is what the live tail has shown of a stream.
type followed struct {
	last int64 // the entries after this one are new
	// The new entries can be added to the rows on the screen, because the stream and its columns are unchanged.
	fits bool
}

// maybeFollowed reads the cursor of the last poll, if there is one.
func (t *table) maybeFollowed(text string) (f followed, ok bool) {
	var then cursor
	if _, err := fmt.Sscanf(text, cursorFormat, &then.stream, &then.columns, &then.last); err != nil {
		return f, false
	}
	now := t.cursor()
	if then.stream != now.stream {
		return followed{last: t.kept.From - 1}, true
	}
	behind := now.last < then.last // this node knows fewer entries than the node of the last poll
	return followed{last: then.last, fits: then.columns == now.columns && !behind}, true
}

// loadEntries shows a page of entries. The parameter "page" is the entry at which the page begins. It is not part of
// the search, so an export and a new search leave it out.
//
// The live tail passes "after", the cursor of its last poll, and gets only newer entries. Polling costs a few cheap
// queries a second. Unlike a TAIL, it survives the loss of its node without more code, and a busy stream cannot flood
// the browser.
func loadEntries(ctx context.Context, s *session, q params) (any, error) {
	t, err := openTable(ctx, s, q)
	if err != nil {
		return nil, err
	}
	if err := t.locateEmpty(ctx, q.Get("stream")); err != nil {
		return nil, err
	}
	wanted, err := t.searchOf(ctx, q)
	if err != nil {
		return nil, err
	}
	oldest, limit := wanted.within.From, entriesPerPage
	if id, err := strconv.ParseInt(q.Get("page"), 10, 64); err == nil {
		wanted.within = wanted.within.startingAt(id, wanted.oldestFirst)
	}
	shown, following := t.maybeFollowed(q.Get("after"))
	if following {
		limit = followedEntries
	}
	if shown.fits {
		wanted.within.From = max(oldest, shown.last+1)
	}
	entries, rest, err := t.page(ctx, wanted, q.Get("view"), limit)
	view := entriesView{Columns: t.columns[entryColumns:], Entries: entries, Kept: t.kept, Cursor: t.cursor().String(),
		Until: wanted.until}
	if following && rest.To > shown.last {
		view.Passed = &span{shown.last + 1, rest.To}
	}
	view.Joins = shown.fits && view.Passed == nil
	if wanted.byKey {
		view.ByKey = wanted.where
	}
	switch {
	case wanted.oldestFirst && !rest.empty():
		view.Next = rest.From
	case !wanted.oldestFirst && rest.To >= oldest:
		view.Next = rest.To
	}
	if len(entries) < limit && !rest.empty() {
		view.Unsearched = rest.To - rest.From + 1
	}
	return some(view, err)
}

type entryView struct {
	entry
	Previous, Next int64 // 0 if there is none
}

func loadEntry(ctx context.Context, s *session, q params) (any, error) {
	t, err := openTable(ctx, s, q)
	if err != nil {
		return nil, err
	}
	missing := &problem{Title: fmt.Sprintf("The stream has no entry %q", q.Get("id")), Hint: "It may have been trimmed."}
	id, err := strconv.ParseInt(q.Get("id"), 10, 64)
	if err != nil || id < t.kept.From || id > t.kept.To {
		return nil, missing
	}
	entries, err := t.read(ctx, search{within: span{id, id}}, display{view: q.Get("view"), maxBytes: valueBytes}, 1)
	if err != nil {
		return nil, err
	}
	if len(entries) == 0 {
		return nil, missing
	}
	view := entryView{entry: entries[0]}
	if id > t.kept.From {
		view.Previous = id - 1
	}
	if id < t.kept.To {
		view.Next = id + 1
	}
	return view, nil
}
