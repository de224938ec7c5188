package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// The checkers of names, entries and copies treat an append to a shared stream like any other insert, so they find
// appends that are lost, doubled, torn or misplaced. The checkers here add the guarantees of a sequencer. They look at
// every entry that a disk has ever written, committed or not, together with the log before it.

// sequenceCheck checks the appends to shared streams.
type sequenceCheck struct {
	world   *world
	appends []*sharedAppend
	byRows  map[int]*sharedAppend // by the number of the statement in their payloads
	revived map[int]bool
}

func (w *world) checkSequences(revived map[int]bool) {
	c := &sequenceCheck{world: w, appends: w.appends.list, byRows: make(map[int]*sharedAppend), revived: revived}
	for _, a := range c.appends {
		c.byRows[a.number] = a
	}
	w.ledger.mu.Lock()
	once, versions, order, answers := c.eachEntry(c.once), c.eachEntry(c.counted), c.eachEntry(c.inOrder), c.answers()
	conditions := cmp.Or(c.eachEntry(c.unchanged), c.changes())
	fences, columns := c.eachEntry(c.fenced), c.eachEntry(c.plannedAnew)
	further := cmp.Or(c.eachEntry(c.unrivalled), c.rivalsExist())
	w.ledger.mu.Unlock()
	w.judge("appends happen once", once)
	w.judge("versions count entries", versions)
	w.judge("sessions keep their order", order)
	w.judge("answers are linearizable", answers)
	w.judge("further keys are unique", further)
	w.judge("conditions hold", conditions)
	w.judge("fences are final", fences)
	w.judge("columns are as told", columns)
}

// markRepeated marks each append whose payloads a retry has sent again. The checkers allow for duplicates of those
// payloads after a trim.
func (w *world) markRepeated() {
	for _, a := range w.appends.list {
		if a.repeats != nil {
			a.repeats.repeated = true
		}
	}
}

// eachEntry calls check for each entry of a shared stream, with the log before it, newest first.
func (c *sequenceCheck) eachEntry(check func(a *sharedAppend, e *record, before []*record) error) error {
	l := &c.world.ledger
	var before []*record
	for _, e := range l.records {
		a := c.byRows[parsePayload(e.Data).statement]
		if a == nil || e.stream == replication.SystemStream {
			continue
		}
		before = before[:0]
		for p := l.parentLocked(e); p != nil; p = l.parentLocked(p) {
			before = append(before, p)
		}
		if err := check(a, e, before); err != nil {
			return fmt.Errorf("entry %v of stream %d %v:\n%v", e.Entry, e.stream, err, a)
		}
	}
	return nil
}

// mayBeTrimmed reports whether a sequencer may have heard that an entry is trimmed. After a crash, the disks may no
// longer show such a trim.
func (a *sharedAppend) mayBeTrimmed(e *record) bool {
	return e.trimmed || e.trimAsked != 0 || a.desc.Retention.Age != 0 || a.desc.Retention.Bytes != 0
}

// once checks that a payload is appended only once, to the right stream, as part of its whole group, and only if its
// append may have succeeded. A retry may append a payload again only after the first copy was trimmed.
func (c *sequenceCheck) once(a *sharedAppend, e *record, before []*record) error {
	p := parsePayload(e.Data)
	for _, earlier := range before {
		if parsePayload(earlier.Data) == p && !(a.repeated && a.mayBeTrimmed(earlier)) {
			return fmt.Errorf("repeats entry %d", earlier.ID)
		}
	}
	switch {
	case e.stream != a.desc.ID:
		return errors.New("is in the wrong stream")
	case a.repeated && c.trimmed(a): // after a trim, a retry may append only a part of its group
	case !a.repeated && a.request.DryRun, !a.repeated && (a.outcome == refused || a.outcome == missing) && !c.mayBeVoid(a, e):
		return errors.New("was not to be appended")
	case e.GroupEnd != (p.nth == p.of-1),
		p.nth > 0 && len(before) > 0 && parsePayload(before[0].Data) != payload{p.statement, p.nth - 1, p.of}:
		return errors.New("is not within its group")
	}
	return nil
}

// mayBeVoid reports whether an entry may come from a first transmission that a later claim has discarded. The session
// was then told the outcome of the second transmission. Only a recovery can still commit such an entry.
func (c *sequenceCheck) mayBeVoid(a *sharedAppend, e *record) bool {
	return e.committedBy == 0 || c.recovered(a)
}

// counted checks that an entry's version is one above that of the key's previous entry, or 1 if the key is unknown. If
// the client supplied a version, the entry must have that version.
func (c *sequenceCheck) counted(a *sharedAppend, e *record, before []*record) error {
	if a.desc.Schema == nil {
		return nil
	}
	p, version := parsePayload(e.Data), versionOf(e.Data)
	last, forgotten := int64(0), false
	sameKey := func(r *record) bool { return slices.Equal(parsePayload(r.Data).key(), p.key()) }
	if i := slices.IndexFunc(before, sameKey); i >= 0 {
		last, forgotten = versionOf(before[i].Data), a.mayBeTrimmed(before[i])
	}
	switch given := versionOf(a.request.Rows[p.nth]); {
	case version != last+1 && !(version == 1 && forgotten):
		return fmt.Errorf("has version %d after version %d", version, last)
	case given != 0 && version != given:
		return fmt.Errorf("has version %d, and was given %d", version, given)
	case slices.Contains(a.request.OnConflict, sequencer.SkipKnown) && version != 1:
		return fmt.Errorf("has version %d, and was only for a new key", version)
	case a.desc.Schema.IsUnique() && version != 1:
		return fmt.Errorf("has version %d, and its key is unique", version)
	}
	return nil
}

// inOrder checks that the appends of a session keep their order. No later append of the session may come before the
// entry. All earlier appends since the session's last Resume (its restart after a failure) must come before the entry,
// unless the sequencer may have answered them without appending.
func (c *sequenceCheck) inOrder(a *sharedAppend, e *record, before []*record) error {
	if a.repeated {
		return nil
	}
	present := make(map[*sharedAppend]bool)
	for _, r := range before {
		other := c.byRows[parsePayload(r.Data).statement]
		present[other] = true
		if other != nil && other.session == a.session && other.number > a.number && !other.repeated {
			return fmt.Errorf("comes after entry %d, of %v", r.ID, other)
		}
	}
	for _, other := range c.appends {
		if other.mayAppendNothing() && c.mayBeVoid(a, e) {
			continue
		}
		if other.session == a.session && other.resumes == a.resumes && other.desc.ID == a.desc.ID &&
			other.number < a.number && !present[other] && !other.mayBeAnswered() && !(other.outcome == done && c.recovered(a)) {
			return fmt.Errorf("was taken without %v", other)
		}
	}
	return nil
}

// mayBeAnswered reports whether a sequencer may have processed the append without writing any of its payloads.
func (a *sharedAppend) mayBeAnswered() bool {
	if a.outcome != unknown {
		return a.result.Err == nil && a.outcome != done || sequencer.IsConflict(a.result.Err)
	}
	return a.mayAppendNothing()
}

func (a *sharedAppend) mayAppendNothing() bool {
	return a.request.DryRun || a.request.Unchanged != nil || a.request.OnConflict != nil ||
		versionOf(a.request.Rows[0]) != 0 || a.desc.Schema.HasUniqueKey()
}

// recovered reports whether a recovery may have removed entries from the append's stream.
func (c *sequenceCheck) recovered(a *sharedAppend) bool {
	return c.revived[madeBy(a.desc)] || slices.ContainsFunc(c.world.history.recoveries, func(r recovery) bool {
		return r.stream == a.desc.ID || r.stream == replication.SystemStream
	})
}

// observation is what an answer reveals about the latest version of a key, at some moment while its statement ran.
type observation struct {
	streamKey
	version int64
	atLeast bool   // the latest version may be higher
	data    []byte // if not nil, the entry with that version has this payload
	differs bool   // the entry's payload must differ from the field data, instead of matching it
	wrote   bool   // the statement has appended the version
}

func (a *sharedAppend) observations() (list []observation) {
	if _, taken := a.takenRow(); taken {
		return nil
	}
	of := func(row int) streamKey { return streamKey{a.desc.ID, parsePayload(a.request.Rows[row]).key()[0]} }
	if e, ok := errors.AsType[*sequencer.VersionError](a.result.Err); ok {
		list = append(list, observation{streamKey: of(e.Row), version: e.Current})
		if e.Differs {
			list = append(list, observation{streamKey: of(e.Row), version: e.Given, atLeast: true,
				data: a.request.Rows[e.Row], differs: true})
		}
	}
	for row, version := range a.result.Versions {
		o, data := observation{streamKey: of(row), version: version}, a.request.Rows[row]
		switch {
		case version > 0 && a.request.DryRun:
			o.version--
		case version > 0:
			o.data, o.wrote = data, true
		case a.request.OnConflict[row] == sequencer.SkipKnown:
			o.version, o.atLeast = 1, true
		case a.result.Unchecked:
			o.version, o.atLeast = versionOf(data), true
		default:
			o.version, o.atLeast, o.data = versionOf(data), true, data
		}
		list = append(list, o)
	}
	return list
}

// answers checks that each answer was true at some moment during its statement. The versions of a key only increase, so
// two checks are enough: the version was committed when the statement ended, and no answer from before the statement
// has a higher version. A trim or a recovery lets versions fall, so the check is weaker for such streams.
func (c *sequenceCheck) answers() error {
	type told struct {
		by      *sharedAppend
		version int64
	}
	seen := make(map[streamKey][]told)
	for _, a := range c.appends {
		if err := a.consistent(); err != nil {
			return fmt.Errorf("%v:\n%v", err, a)
		}
		if a.result.Err == nil && a.result.First != 0 && a.repeats == nil && !c.ownsEntries(a) {
			return fmt.Errorf("its answer %+v does not describe its own entries:\n%v", a.result, a)
		}
		d, _ := c.world.latest.StreamByID(a.desc.ID)
		if a.early && d.Config.Number == 1 && !c.recovered(a) && !c.trimmed(a) {
			return fmt.Errorf("it was told of a version that no majority had yet:\n%v", a)
		}
		for _, o := range a.observations() {
			if o.version > 0 && !c.written(a, o) {
				return fmt.Errorf("no entry of its time agrees with %+v:\n%v", o, a)
			}
			for _, earlier := range seen[o.streamKey] {
				stale := !o.atLeast && (o.version < earlier.version || o.wrote && o.version == earlier.version)
				if stale && earlier.by.ended.order < a.began.order && !c.recovered(a) && !c.trimmed(a) {
					return fmt.Errorf("it saw %+v, and version %d was known before:\n%v\n%v",
						o, earlier.version, earlier.by, a)
				}
			}
			seen[o.streamKey] = append(seen[o.streamKey], told{a, o.version})
		}
	}
	return nil
}

// ownsEntries reports whether each entry in the append's answer holds one of the append's payloads, and has the term
// and time that the answer gives.
func (c *sequenceCheck) ownsEntries(a *sharedAppend) bool {
	isOwn := func(e *record) bool {
		return parsePayload(e.Data).statement == a.number && e.Term == a.result.Term && e.AppendedAt == a.result.AppendedAt.UnixMicro()
	}
	for id := a.result.First; id <= a.result.Last; id++ {
		if !slices.ContainsFunc(c.world.ledger.lineageLocked(a.desc.ID).at[id], isOwn) {
			return false
		}
	}
	return true
}

// unsafe reports whether the answer to an append that wrote nothing depends on a version that is not yet durable on a
// majority. Such an answer proves a bug only if the stream's members never changed, and no trim or recovery removed
// entries. The method answers checks these conditions.
func (l *ledger) unsafe(a *sharedAppend) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return a.result.First == 0 && slices.ContainsFunc(a.observations(), func(o observation) bool {
		// A damaged copy counts too, because an entry is damaged only if all members have it.
		durable := func(e *record) bool {
			return e.evicted > 0 || 2*len(e.withDamaged(l.holdersLocked(e), nil)) > len(a.desc.Config.Members)
		}
		return o.version > 0 && !slices.ContainsFunc(l.withVersionLocked(o), durable)
	})
}

// withVersionLocked lists the entries with the key and version of o.
func (l *ledger) withVersionLocked(o observation) (found []*record) {
	for _, records := range l.lineageLocked(o.stream).at {
		for _, e := range records {
			if versionOf(e.Data) == o.version && parsePayload(e.Data).key()[0] == o.key {
				found = append(found, e)
			}
		}
	}
	return found
}

// consistent checks that a version conflict is justified: the given and the current version in the error must fit the
// error's kind and the append's ON CONFLICT mode.
func (a *sharedAppend) consistent() error {
	e, ok := errors.AsType[*sequencer.VersionError](a.result.Err)
	if !ok || e.Further != 0 {
		return nil
	}
	hole, skips := engine.KindOf(a.result.Err) == engine.KindHole, a.request.OnConflict != nil && a.request.OnConflict[0].Further() == 0
	if a.desc.Schema.IsUnique() && !hole && e.Current == 1 && (e.Given > 1 || e.Given == 0 && !skips) {
		return nil
	}
	if e.Given != versionOf(a.request.Rows[e.Row]) || hole && e.Given <= e.Current+1 ||
		!hole && (e.Given > e.Current || skips != (e.Differs || e.Partial)) {
		return fmt.Errorf("%+v is no reason to refuse it", e)
	}
	return nil
}

// written reports whether an entry that matches o had been written when the append ended, and is committed. The commit
// is not required if the stream was dropped or recovered, because then it is possible that no disk ever records the
// commit.
func (c *sequenceCheck) written(a *sharedAppend, o observation) bool {
	_, exists := c.world.latest.StreamByID(a.desc.ID)
	return slices.ContainsFunc(c.world.ledger.withVersionLocked(o), func(e *record) bool {
		agrees := o.data == nil || (parsePayload(e.Data) == parsePayload(o.data)) != o.differs || (o.differs && c.forgetsDefaults(a, e.Data, o.data))
		return agrees && e.written <= a.ended.at && (e.committedBy != 0 || !exists || c.recovered(a))
	})
}

// trimmed reports whether the append's stream may have been trimmed.
func (c *sequenceCheck) trimmed(a *sharedAppend) bool {
	return slices.ContainsFunc(c.world.ledger.lineageLocked(a.desc.ID).at[1], a.mayBeTrimmed)
}
