package erase

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
)

// choice selects the entries to erase: those with one of the keys, and those in one of the spans.
type choice struct {
	keyField int
	keys     map[string]string // maps a key's stored form to the text that the user gave
	spans    []span            // sorted, so that both first and last ascend
}

// span is the entries from first to last.
type span struct{ first, last replication.EntryID }

func parseChoice(r Request, s Stream) (choice, error) {
	keyField, keyed := s.Schema.KeyIndex()
	switch {
	case s.Last == s.Base.ID:
		return choice{}, errors.New("there is nothing to erase: it has no entries")
	case len(r.Keys) > 0 && !keyed:
		return choice{}, errors.New("--erase-key: it has no key. Find the entries with SELECT, and use --erase-entry")
	}
	c := choice{keyField: keyField, keys: make(map[string]string)}
	for _, text := range r.Keys {
		key, err := parseKey(&s.Schema.Columns[keyField], text)
		if err != nil {
			return choice{}, fmt.Errorf("--erase-key %q: %w", text, err)
		}
		c.keys[string(key)] = text
	}
	for _, text := range r.Entries {
		entries, err := parseSpan(text, span{s.Base.ID + 1, s.Last})
		if err != nil {
			return choice{}, fmt.Errorf("--erase-entry %q: %w", text, err)
		}
		c.spans = append(c.spans, entries)
	}
	slices.SortFunc(c.spans, func(a, b span) int { return cmp.Compare(a.first, b.first) })
	for i := 1; i < len(c.spans); i++ {
		c.spans[i].last = max(c.spans[i].last, c.spans[i-1].last)
	}
	return c, nil
}

// parseKey returns the stored form of a key. It refuses one that the column would round or cut to another key.
func parseKey(c *state.Column, text string) ([]byte, error) {
	t := datum.OID(c.Type)
	fitted, err := parseValue(t, c.Typmod, text)
	if err != nil {
		return nil, err
	}
	if exact, err := parseValue(t, -1, text); err != nil || datum.Compare(t, exact, fitted) != 0 {
		return nil, fmt.Errorf("it is not a value of type %s", datum.FormatType(t, c.Typmod))
	}
	return rowcodec.AppendValue(nil, c, fitted)
}

func parseSpan(text string, all span) (span, error) {
	if text == "all" {
		return all, nil
	}
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	first, firstErr := strconv.ParseUint(from, 10, 63)
	last, lastErr := strconv.ParseUint(to, 10, 63)
	s := span{replication.EntryID(first), replication.EntryID(last)}
	switch {
	case firstErr != nil || lastErr != nil || first > last:
		return span{}, errors.New("give an entry_id, a range such as 10-20, or all")
	case s.first < all.first || s.last > all.last:
		return span{}, fmt.Errorf("only the entries %d to %d are restored", all.first, all.last)
	}
	return s, nil
}

// includes reports whether an entry is chosen. If it is chosen by its key, includes adds the key to found.
func (c choice) includes(e *replication.Entry, found map[string]bool) (bool, error) {
	if len(c.keys) > 0 {
		key, err := row.Field(e.Data, c.keyField)
		if err != nil {
			return false, err
		}
		if _, ok := c.keys[string(key)]; ok {
			found[string(key)] = true
			return true, nil
		}
	}
	i := sort.Search(len(c.spans), func(i int) bool { return c.spans[i].last >= e.ID })
	return i < len(c.spans) && c.spans[i].first <= e.ID, nil
}

func (c choice) checkFound(found map[string]bool) error {
	var missing []string
	for key, text := range c.keys {
		if !found[key] {
			missing = append(missing, strconv.Quote(text))
		}
	}
	if missing == nil {
		return nil
	}
	slices.Sort(missing)
	return fmt.Errorf("--erase-key: no entry has the key %s. Correct it, or leave it out", strings.Join(missing, " or "))
}
