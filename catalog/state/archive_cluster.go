package state

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Archive describes where a cluster keeps the older entries of its streams. Its lists are never changed in place.
type Archive struct {
	// Locations has the current location, those from which objects are still being moved, and one that is being
	// introduced, in the order of their ids.
	Locations []Location
	Current   LocationID // 0 if there is none
	// Newest is the last LocationID that was issued. As long as Newest is still 0 on some node, no node can have
	// evicted an entry (A4).
	Newest LocationID
	// DeleteAfter is how long objects stay after a trim or a drop; 0 is DeleteAfterDefault.
	DeleteAfter time.Duration
	Timelines   Timelines
	// Rival names what another history of the cluster, such as a clone, has written to the archive. It stays set
	// until an operator resolves the conflict (A8).
	Rival string
	// Contested is the last location that has or may have had a rival. That location and all earlier ones may hold
	// objects of the other history.
	Contested LocationID

	// Release 0.4 used these fields to tell histories apart, and they remain part of the stored format. Branches is
	// still used to judge the archive's records from timeline 0.
	Signatures []uint64
	Signed     LocationID
	Disputes   uint64
	Branches   Branches
}

// LocationID numbers the locations of a cluster's archive, from 1.
type LocationID uint32

// Location is a directory, or a prefix in a bucket.
type Location struct {
	ID       LocationID
	URL      string
	Endpoint string // the endpoint of an S3 store; "" takes it from each node's environment
}

const (
	DeleteAfterDefault = 24 * time.Hour
	// LocationsMax limits how often an archive can be moved again before a move has ended.
	LocationsMax = 16
	// signaturesKept limits Archive.Signatures.
	signaturesKept = 32
)

// Grace returns how long objects stay after a trim or a drop.
func (a *Archive) Grace() time.Duration { return cmp.Or(a.DeleteAfter, DeleteAfterDefault) }

// Disputed reports whether another history of the cluster is known to use a location.
func (a *Archive) Disputed(at LocationID) bool { return a.Rival != "" && at <= a.Contested }

// InUse lists the current location, and then those from which objects are still being moved.
func (a *Archive) InUse() (list []Location) {
	for _, l := range slices.Backward(a.Locations) {
		if l.ID <= a.Current {
			list = append(list, l)
		}
	}
	return list
}

// Location finds a location by its id.
func (a *Archive) Location(id LocationID) (Location, bool) {
	if i := slices.IndexFunc(a.Locations, func(l Location) bool { return l.ID == id }); i >= 0 {
		return a.Locations[i], true
	}
	return Location{}, false
}

// Archive returns the cluster's archive. The caller must not change it.
func (s *Snapshot) Archive() *Archive { return &s.archive }

// LocationOf returns where the objects of a stream are: at the current location, unless they have yet to move there.
func (s *Snapshot) LocationOf(d Desc) (Location, bool) {
	if d.Archived != nil {
		if l, ok := s.archive.Location(d.Archived.Location); ok {
			return l, true
		}
		// If the stream's location is no longer listed, ForceLocation has removed it. The oldest listed location
		// replaces it.
		if d.Archived.Location != 0 && s.archive.Current != 0 {
			return s.archive.Locations[0], true
		}
	}
	return s.archive.Location(s.archive.Current)
}

// Unmoved counts the streams that still depend on a location other than the current one.
func (s *Snapshot) Unmoved() (streams int) {
	for d := range s.Archived() {
		if d.Archived.Last.ID > 0 && d.Archived.RecordedAt != s.archive.Current {
			streams++
		}
	}
	return streams
}

// ArchiveChanged changes the cluster's Archive.
type ArchiveChanged struct {
	Action      ArchiveAction
	Location    Location
	DeleteAfter time.Duration
	Signature   uint64 // for AddBranch, the number of the branch
	Rival       string
	Timeline    Timeline // the new timeline for ProposeTimeline, and otherwise the current one
	Revision    uint64
	Missed      Missed
}

// ArchiveAction says what to do, and thus which fields of an ArchiveChanged are used. The numbers are part of the
// format.
type ArchiveAction uint8

const (
	IntroduceLocation ArchiveAction = iota + 1 // add Location, which must have the next id
	UseLocation                                // make Location the current one
	ForceLocation                              // like UseLocation, but drop all others without moving their objects
	RetireLocations                            // forget the earlier locations, once all streams have left them
	RemoveArchive                              // forget all locations, if no stream needs one
	SetDeleteAfter
	AddSignature // written only by release 0.4
	SetRival     // record that Location has a rival, or that there is none
	Contest      // Location may have objects of a clone
	AddBranch    // written only by release 0.4

	// These need Version8.
	ProposeTimeline // add Timeline, if its Parent is the current one
	BeginTimeline
	AdoptTimeline      // like BeginTimeline, but also clears Rival on an operator's word
	AdvanceTimeline    // let the records up to Revision be written
	FollowTimeline     // a recovery has read all locations up to Location, and continues with Missed
	ContradictTimeline // see Timelines.Contradicted
)

func (f *Fold) changeArchive(c *ArchiveChanged) Outcome {
	if err := f.now.checkArchiveChange(c); err != nil {
		return Outcome{Err: err}
	}
	a := &f.now.archive
	switch c.Action {
	case IntroduceLocation:
		a.Locations, a.Newest = append(slices.Clip(a.Locations), c.Location), c.Location.ID
		if _, recovering := f.now.AwaitsRemaining(); recovering && a.Timelines.Missed.Choice == Evident {
			a.Timelines.Missed = Missed{} // the new location may have later timelines
		}
	case UseLocation:
		a.Current = c.Location.ID
	case ForceLocation:
		if a.Contested >= a.Locations[0].ID { // the new location has the same objects, or a copy of them
			a.Contested = c.Location.ID
		}
		if a.Timelines.Current() != 0 { // if the rival uses the new location too, the nodes detect it again
			a.Rival = ""
		}
		a.Current, a.Locations = c.Location.ID, []Location{c.Location}
	case RetireLocations:
		a.Locations = slices.DeleteFunc(slices.Clone(a.Locations), func(l Location) bool { return l.ID < a.Current })
		if a.Timelines.Current() != 0 && !a.Disputed(a.Current) {
			a.Rival = ""
		}
	case RemoveArchive:
		a.Current, a.Locations, a.Rival = 0, nil, ""
		f.now.garbage.Clear()
	case SetDeleteAfter:
		a.DeleteAfter = c.DeleteAfter
	case AddSignature:
		a.Signatures = append([]uint64{c.Signature}, a.Signatures[:min(len(a.Signatures), signaturesKept-1)]...)
		a.Signed = max(a.Signed, c.Location.ID)
	case SetRival:
		f.setRival(c.Location.ID, c.Rival)
	case Contest:
		f.contest(c.Location.ID)
	case AddBranch:
		a.Branches = a.Branches.with(Branch{c.Signature, f.now.Revision()})
	case ProposeTimeline:
		f.proposeTimeline(c.Timeline)
	case BeginTimeline:
		a.Timelines.Phase = TimelineBegun
	case AdoptTimeline:
		a.Timelines.Phase, a.Rival = TimelineBegun, ""
	case AdvanceTimeline:
		a.Timelines.advance(max(c.Revision, f.now.Revision()))
	case FollowTimeline:
		a.Timelines.Missed = c.Missed
	case ContradictTimeline:
		a.Timelines.Contradicted = a.Timelines.Phase == TimelineEnded
	}
	return Outcome{}
}

// setRival records a rival, and has the records of the streams written again, since the rival may have replaced them.
// On timeline 0, both histories use the same names for their records, so the rewrite waits until the rival is cleared.
func (f *Fold) setRival(at LocationID, rival string) {
	a := &f.now.archive
	if rival != "" && !a.Disputed(at) {
		a.Contested, a.Disputes = max(a.Contested, at), a.Disputes+1
	}
	a.Rival = rival
	if rival == "" || a.Timelines.Current() != 0 {
		f.reviseContested()
	}
}

// contest notes that a location may have objects of another history.
func (f *Fold) contest(at LocationID) {
	if at > f.now.archive.Contested {
		f.now.archive.Contested = at
		f.reviseContested()
	}
}

// reviseContested causes the records at contested locations to be written again, so that their Contested flag warns a
// later restore. A stream that is being recovered still needs its old revision to judge its record, so it is revised
// when it resumes.
func (f *Fold) reviseContested() {
	for _, d := range slices.Collect(f.now.Archived()) {
		if at, _ := f.now.LocationOf(d); at.ID <= f.now.archive.Contested && !d.IsRecovering() {
			f.revise(&d)
			f.put(&d)
		}
	}
}

func (s *Snapshot) checkArchiveChange(c *ArchiveChanged) error {
	a, follows := &s.archive, true
	switch c.Action {
	case IntroduceLocation:
		follows = c.Location.ID == a.Newest+1
	case UseLocation, ForceLocation:
		follows = slices.Contains(a.Locations, c.Location) && c.Location.ID >= a.Current
	case RetireLocations:
		follows = s.Unmoved() == 0 && s.recovering.Len() == 0
	case SetRival:
		follows = (c.Rival == "" || slices.Contains(a.Locations, c.Location)) && c.Timeline.ID == a.Timelines.Current()
	case ProposeTimeline, BeginTimeline, AdoptTimeline, AdvanceTimeline, FollowTimeline:
		follows = s.admitsTimeline(c)
	// A recovery must finish first, because the records that it has yet to read lack the new branch's number.
	case AddBranch:
		_, recovering := s.AwaitsRemaining()
		follows = !recovering
	case RemoveArchive:
		return s.checkArchiveUnused()
	}
	if !follows {
		return ErrMovedOn
	}
	return nil
}

func (s *Snapshot) checkArchiveUnused() error {
	if d, ok := s.AwaitsRemaining(); ok {
		return Invalid(fmt.Sprintf("The recovery of %q may need the archive.", d.Name), HintRecovering)
	}
	for d := range s.Archived() {
		if d.Archives() || !d.Archived.Empty() {
			return Invalid(fmt.Sprintf("Stream %q uses the archive.", d.Name),
				"Set another archive to move the entries. Or reset local_retention and local_bytes of each stream, and delete its archived entries with TRIM STREAM.")
		}
	}
	return nil
}

// checkArchived returns an error if a change of options would turn on archiving for a log that cannot be archived.
func (s *Snapshot) checkArchived(change Options, consumer *Consumer) error {
	switch {
	case change.Local.Age <= 0 && change.Local.Bytes <= 0:
		return nil
	case consumer != nil:
		return Invalid("A consumer cannot be archived.", "Set the option on its stream.")
	case s.archive.Current == 0:
		return Invalid("The options local_retention and local_bytes need an archive.",
			"Set one with ALTER CLUSTER SET (archive = 's3://bucket/prefix').")
	}
	return nil
}

func (ch *ArchiveChanged) format(c *coder) {
	fixed8(c, &ch.Action)
	c.location(&ch.Location)
	uvarint(c, &ch.DeleteAfter)
	fixed64(c, &ch.Signature)
	c.string(&ch.Rival)
	if c.as >= Version8 {
		c.timeline(&ch.Timeline)
		uvarint(c, &ch.Revision)
		c.missed(&ch.Missed)
	}
}

func (c *coder) archive(a *Archive) {
	repeated(c, &a.Locations, 3, c.location)
	uvarint(c, &a.Current)
	uvarint(c, &a.Newest)
	uvarint(c, &a.DeleteAfter)
	repeated(c, &a.Signatures, 8, func(s *uint64) { fixed64(c, s) })
	c.string(&a.Rival)
	uvarint(c, &a.Signed)
	uvarint(c, &a.Contested)
	uvarint(c, &a.Disputes)
	c.branches(&a.Branches)
	if c.as >= Version8 {
		c.timelines(&a.Timelines)
	}
}

func (c *coder) location(l *Location) {
	uvarint(c, &l.ID)
	c.string(&l.URL)
	c.string(&l.Endpoint)
}
