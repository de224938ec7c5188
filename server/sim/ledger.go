package sim

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/engine/store/memstore"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// ledger records every entry that was ever written, which disks hold it now, and when a disk deleted it. The checkers
// take it as the truth.
//
// The ledger learns from the disks and from the clients, and never asks a node, since a faulty node could hide its own
// fault. For example, if a node deletes its replica too early after a move, no client may ever notice. The ledger
// still sees that a committed entry was left on too few disks.
//
// An entry is identified by its chain, which is a checksum of the log up to that entry. So it does not matter under
// which stream id a disk keeps the entry.
type ledger struct {
	sightings sightings
	firsts    sightings // like sightings, for the first entry of each stream that reads have shown

	mu        sync.Mutex // guards the rest, and the records
	records   map[replication.Chain]*record
	streams   map[replication.StreamID]*lineage
	disks     map[*host]*content
	named     map[namedCopy]time.Duration // until when an operator's statement may delete a copy
	deletions []deletion
	store     objectStore
}

// record is an entry that some disk has written.
type record struct {
	replication.Entry
	stream  replication.StreamID
	config  replication.ConfigNumber // the configuration of the replica that wrote it first
	written time.Duration
	// committedBy is an upper bound of the term that committed the entry. It is 0 until a disk or a client shows that
	// the entry is committed.
	committedBy replication.Term
	trimmed     bool          // trimmed in the catalog, or dropped by a replica without being archived
	evicted     time.Duration // when a replica first dropped it while the archive had it; 0: never
	objects     []*blob       // the objects that hold it, and that another node has read back
	trimAsked   time.Duration // when a client first asked to trim it; 0: never
	// damagedOn lists the disks whose current replica has lost the entry to damage. The value is when the disk wrote
	// the entry again, or 0 if it has not yet.
	damagedOn map[*host]time.Duration
}

// lineage holds every entry that was ever written to a stream. Different terms may write different entries under one
// id, so the entries form a tree.
type lineage struct {
	at        map[replication.EntryID][]*record
	began     time.Duration       // when a disk first wrote something of the stream
	last      replication.EntryID // the highest id
	promised  replication.Term    // the highest term that any disk has promised
	dropAsked bool                // the catalog's log has contained a DROP of the stream; set only in runs with an archive
}

// content is what a host's disk holds.
type content struct {
	current *memstore.Store
	durable *memstore.Store
	lost    time.Duration // when the disk was lost; 0 while it exists
}

// namedCopy identifies a host's copy of a stream.
type namedCopy struct {
	host   *host
	stream replication.StreamID
}

// deletion is a change of a disk that has deleted or hidden a committed entry.
type deletion struct {
	*record
	host     *host
	at       time.Duration
	config   replication.ConfigNumber // the replica's configuration
	trim     bool                     // the replica now begins after the entry
	archived bool                     // a verified object has the entry
	last     replication.EntryID      // the stream's last entry at that time
	holders  []*host                  // the other disks with the entry, lost ones among them
}

func (l *ledger) lineageLocked(id replication.StreamID) *lineage {
	if l.streams == nil {
		l.streams, l.records = make(map[replication.StreamID]*lineage), make(map[replication.Chain]*record)
	}
	if l.streams[id] == nil {
		l.streams[id] = &lineage{at: make(map[replication.EntryID][]*record)}
	}
	return l.streams[id]
}

// began returns when a disk first wrote something of a stream.
func (l *ledger) began(id replication.StreamID) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lineageLocked(id).began
}

// mount records what a disk holds when a process starts or ends.
func (l *ledger) mount(h *host, s *memstore.Store) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.disks == nil {
		l.disks = make(map[*host]*content)
	}
	l.disks[h] = &content{current: s, durable: s}
}

// synced records what a disk keeps in a crash.
func (l *ledger) synced(h *host, s *memstore.Store) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.disks[h].durable = s
}

// lose records the loss of a disk.
func (l *ledger) lose(h *host) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.disks[h].lost = h.world.now()
}

// changed records a change of a disk, given the disk's new content. If the list of writes is nil, any stream may have
// changed.
func (l *ledger) changed(h *host, after *memstore.Store, writes []replication.Write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.disks[h].current
	l.disks[h].current = after
	var suspects []replication.StreamID
	if writes == nil {
		suspects, _ = before.Streams()
	}
	for i := range writes {
		w := &writes[i]
		l.wroteLocked(h, before, after, w)
		if mayHide(before, w) && !slices.Contains(suspects, w.Stream) {
			suspects = append(suspects, w.Stream)
		}
	}
	for _, id := range suspects {
		l.compareLocked(h, before, after, id)
		if _, exists, _ := after.Load(id); !exists {
			l.forgetDamageLocked(h, id)
		}
	}
}

// mayHide reports whether a write can take an entry from a disk.
func mayHide(disk *memstore.Store, w *replication.Write) bool {
	l, _, _ := disk.Load(w.Stream)
	return l.Tail != nil && (w.Truncate || w.Below > 0 || len(w.Entries) > 0 && w.Entries[0].ID <= l.Tail.ID ||
		w.State != nil && (w.State.First != l.State.First || len(w.State.Gaps) > 0))
}

// wroteLocked records the new entries of a write, and those that it says are committed.
func (l *ledger) wroteLocked(h *host, before, after *memstore.Store, w *replication.Write) {
	s := l.lineageLocked(w.Stream)
	now, _, _ := after.Load(w.Stream)
	s.began = cmp.Or(s.began, h.world.now())
	s.promised = max(s.promised, now.State.Promised)
	l.passLocked(l.records[now.State.Base.Chain], h.world.now())
	for _, e := range w.Entries {
		if l.records[e.Chain] == nil {
			r := &record{Entry: e, stream: w.Stream, config: now.State.Config.Number, written: h.world.now()}
			l.records[e.Chain], s.at[e.ID], s.last = r, append(s.at[e.ID], r), max(s.last, e.ID)
			if w.Stream == replication.SystemStream && h.world.weights.archive != nil {
				l.noteChangeLocked(h, e)
			}
		}
		l.records[e.Chain].noteRepair(h)
	}
	if was, _, _ := before.Load(w.Stream); w.Commit > was.Commit {
		for _, c := range readable(after, w.Stream, was.Commit+1, w.Commit) {
			l.commitLocked(l.records[c])
		}
	}
}

// commitLocked records that an entry is committed, and therefore all earlier entries too.
func (l *ledger) commitLocked(r *record) {
	for ; r != nil && r.committedBy == 0; r = l.parentLocked(r) {
		r.committedBy = l.streams[r.stream].promised
	}
}

// parentLocked returns the entry before r, or nil if there is none. A catalog that was saved before VersionPlacement
// has no chain, so a recovery from it starts a new chain after a committed entry.
func (l *ledger) parentLocked(r *record) *record {
	anew := r.stream == replication.SystemStream && replication.Chain(0).Next(r.Sum) == r.Chain
	for _, p := range l.streams[r.stream].at[r.ID-1] {
		if p.Chain.Next(r.Sum) == r.Chain || anew && p.committedBy > 0 {
			return p
		}
	}
	return nil
}

// told records that a client was told of an entry, which therefore is committed.
func (l *ledger) told(stream replication.StreamID, id replication.EntryID, term replication.Term) {
	l.sightings.add(stream, replication.ConfigNumber(term>>32), id) // see Term.RecoveredSince
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.lineageLocked(stream).at[id] {
		if r.Term == term {
			l.commitLocked(r)
		}
	}
}

// askTrim records that a client asked, at the given time, to trim the existing entries below the given id.
func (l *ledger) askTrim(stream replication.StreamID, first replication.EntryID, since time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, list := range l.lineageLocked(stream).at {
		for _, r := range list {
			if id < first {
				r.trimAsked = min(since, cmp.Or(r.trimAsked, since))
			}
		}
	}
}

// name records that an operator has allowed a host to delete its copy of a stream, until the given time.
func (l *ledger) name(h *host, stream replication.StreamID, until time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.named == nil {
		l.named = make(map[namedCopy]time.Duration)
	}
	l.named[namedCopy{h, stream}] = until
}

// excuse forgets the deletions that a host has made in a stream since the given time.
func (l *ledger) excuse(h *host, stream replication.StreamID, since time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deletions = slices.DeleteFunc(l.deletions, func(d deletion) bool { return d.host == h && d.stream == stream && d.at >= since })
}

// compareLocked records the committed entries that a disk had under a stream, and does not have any more.
func (l *ledger) compareLocked(h *host, before, after *memstore.Store, id replication.StreamID) {
	had, has := readable(before, id, 1, math.MaxInt64), readable(after, id, 1, math.MaxInt64)
	if len(has) >= len(had) && slices.Equal(has[:len(had)], had) {
		return
	}
	was, _, _ := before.Load(id)
	now, exists, _ := after.Load(id)
	durable, _, _ := l.disks[h].durable.Load(id)
	for _, c := range had {
		r := l.records[c]
		trim := exists && r.ID < now.State.First
		// A replica obeys the newest writer that it knows. That writer may truncate a tail which a later writer
		// commits on other replicas.
		outdated := exists && !trim && r.ID > was.Commit && now.State.Promised < r.committedBy
		// The catalog may trim its own log at any time. A copy that has missed a trim may still delete the trimmed
		// entries.
		needless := (r.trimmed || r.evicted > 0) && (!trim || r.stream == replication.SystemStream)
		named := !exists && h.world.now() <= l.named[namedCopy{h, r.stream}]
		// A report of damage may reach the replica after the repair, and a read may overtake the write that fills a gap.
		// The replica then fetches the entry once more.
		refetched := exists && !trim && inGap(now.State.Gaps, r.ID) && (r.justRepairedOn(h) || inGap(durable.State.Gaps, r.ID))
		if r.committedBy == 0 || outdated || needless || named || refetched || slices.Contains(has, c) || holds(after, r) {
			continue
		}
		l.deletions = append(l.deletions, deletion{
			record: r, host: h, at: h.world.now(), config: was.State.Config.Number, trim: trim, archived: r.archivedAt(""),
			last: l.streams[r.stream].last, holders: r.withDamaged(l.holdersLocked(r), h),
		})
	}
}

// holdersLocked lists the disks that hold an entry durably, lost ones among them.
func (l *ledger) holdersLocked(r *record) (hosts []*host) {
	for h, c := range l.disks {
		if holds(c.current, r) && holds(c.durable, r) {
			hosts = append(hosts, h)
		}
	}
	slices.SortFunc(hosts, func(a, b *host) int { return a.index - b.index })
	return hosts
}

// holds reports whether a disk has an entry, in a replica or in a copy that is set aside.
func holds(disk *memstore.Store, r *record) bool {
	under := func(id replication.StreamID) bool { return slices.Contains(readable(disk, id, r.ID, r.ID), r.Chain) }
	if under(r.stream) {
		return true
	}
	ids, _ := disk.Streams()
	return slices.ContainsFunc(ids, under)
}

// readable lists the chains of the entries from..to that a disk stores for a stream. It omits entries that the
// replica's state marks as trimmed or as part of a gap.
func readable(disk *memstore.Store, id replication.StreamID, from, to replication.EntryID) (chains []replication.Chain) {
	l, ok, _ := disk.Load(id)
	if !ok {
		return nil
	}
	scan := disk.Scan(node.ScanRequest{Stream: id, From: max(from, l.State.First), To: to})
	defer scan.Close()
	for scan.Next() {
		e := scan.Entry()
		if !inGap(l.State.Gaps, e.ID) {
			chains = append(chains, e.Chain)
		}
	}
	return chains
}

func inGap(gaps []replication.Gap, id replication.EntryID) bool {
	return slices.ContainsFunc(gaps, func(g replication.Gap) bool { return g.Lo <= id && id <= g.Hi })
}

// heldBy returns all entries that some of the hosts hold durably, considering only the copies that the given function
// accepts.
func (l *ledger) heldBy(hosts []*host, counts func(h *host, key replication.StreamID, of replication.Configuration) bool) map[replication.Chain]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	held := make(map[replication.Chain]bool)
	for _, h := range hosts {
		disk := l.disks[h].durable
		ids, _ := disk.Streams()
		for _, id := range ids {
			if loaded, _, _ := disk.Load(id); !counts(h, id, loaded.State.Config) {
				continue
			}
			for _, c := range readable(disk, id, 1, math.MaxInt64) {
				held[c] = true
			}
		}
	}
	return held
}
