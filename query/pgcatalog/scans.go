package pgcatalog

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/walle-log/walle/query/relation"
)

// ScanCounts has seq_scan and idx_scan of one node, since its start or pg_stat_reset. Any goroutine may call it.
type ScanCounts struct {
	Exists func(OID) bool // reports whether a stream or an index still exists

	byOID sync.Map                        // maps the OID of a stream or an index to *atomic.Int64
	reset atomic.Pointer[statisticsReset] // the last one, or nil

	mu      sync.Mutex // guards what follows, and the keys of byOID
	size    int
	sweepAt int // the size at which the counts of dropped streams and indexes are removed
}

func (c *ScanCounts) add(oid OID) {
	count, ok := c.byOID.Load(oid)
	if !ok {
		count = c.begin(oid)
	}
	count.(*atomic.Int64).Add(1)
}

func (c *ScanCounts) begin(oid OID) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.size >= c.sweepAt {
		for known := range c.byOID.Range {
			if !c.Exists(known.(OID)) {
				c.byOID.Delete(known)
				c.size--
			}
		}
		c.sweepAt = 2 * c.size
	}
	count, known := c.byOID.LoadOrStore(oid, new(atomic.Int64))
	if !known {
		c.size++
	}
	return count
}

// CountScan counts a scan of a stream. The scan counts once for each index that it uses, or as a sequential scan if it
// uses none. The parameter ordering is the index that spec.Cutoff uses, or nil.
func (cat Catalog) CountScan(d *relation.Desc, spec *relation.ScanSpec, ordering *relation.Index) {
	s, ok := cat.Session.(SessionStreams)
	if !ok || d.EntryID < 0 {
		return
	}
	used := make([]OID, 0, 4)
	byKey := len(spec.Keys) > 0 && d.Key != nil
	if byKey {
		used = append(used, d.OID|indexBit|keyBit)
	}
	if !byKey || !spec.KeyLeads(d.Key) {
		used = appendIndexes(used, d, spec.Lookups)
		if ordering != nil {
			used = append(used, wholeIndex(d, ordering))
		}
	}
	switch {
	case len(used) > 0:
	case spec.Entries.Full() && spec.AppendedAt.Full() && !spec.Descending:
		used = append(used, d.OID)
	default:
		used = append(used, d.OID|indexBit)
	}
	slices.Sort(used)
	for _, oid := range slices.Compact(used) {
		s.ScanCounts().add(oid)
	}
}

// CountSeek counts a read that has no ScanSpec, and finds its entries by entry_id or by the key. Such a read fetches a
// page, or counts the entries of a range.
func (cat Catalog) CountSeek(d *relation.Desc, byKey bool) {
	index := d.OID | indexBit
	if byKey {
		index |= keyBit
	}
	if s, ok := cat.Session.(SessionStreams); ok {
		s.ScanCounts().add(index)
	}
}

// wholeIndex returns the OID under which the catalogs show an index, given the relation.Index of one of its columns.
// A derived index, which exists only to find ranges of the key, is shown as the key's index. Any other index has the
// OID of the relation.Index of its first column.
func wholeIndex(d *relation.Desc, part *relation.Index) OID {
	if part.IsDerived() {
		return d.OID | indexBit | keyBit
	}
	for i := range d.Indexes {
		if d.Indexes[i].Name == part.Name {
			return createdBits | OID(d.Indexes[i].ID)
		}
	}
	return createdBits | OID(part.ID)
}

func appendIndexes(used []OID, d *relation.Desc, lookups []relation.Lookup) []OID {
	for _, l := range lookups {
		switch {
		case l.Index != nil:
			used = append(used, wholeIndex(d, l.Index))
		case l.Kind == relation.LookupKey:
			used = append(used, d.OID|indexBit|keyBit)
		}
		used = appendIndexes(used, d, l.Parts)
	}
	return used
}

func (cat Catalog) scans(oid OID) int64 {
	if s, ok := cat.Session.(SessionStreams); ok {
		if count, ok := s.ScanCounts().byOID.Load(oid); ok {
			return count.(*atomic.Int64).Load()
		}
	}
	return 0
}
