package state

import (
	"cmp"
	"slices"

	"github.com/walle-log/walle/replication"
)

// Follows says which parts of its placement a consumer takes from its stream, because no statement has set them. When
// the stream's placement changes, the planner moves the consumer as a statement would. It is stored from Version9 on.
type Follows struct {
	Regions  bool
	Replicas bool // the consumer has as many replicas as its stream, but at least three
}

// Follows.after returns the Follows that the consumer d has once a statement has changed its placement.
func (f Follows) after(d *Desc, to Placement) Follows {
	if to.Members != nil {
		return Follows{}
	}
	if d.Pinned {
		f = Follows{Regions: len(d.Regions) == 0, Replicas: len(d.Config.Members) == replicasDefault}
	}
	if to.Regions != nil {
		f.Regions = len(*to.Regions) == 0
	}
	if to.Replicas > 0 || to.Reset {
		f.Replicas = to.Reset
	}
	return f
}

// seemsToFollow guesses the Follows of a consumer from before Version9: equal settings count as inherited.
func (d *Desc) seemsToFollow(stream *Desc) Follows {
	return Follows{
		Regions:  !d.Pinned && sameRegions(d.Regions, stream.Regions),
		Replicas: !d.Pinned && d.wantedReplicas() == max(stream.wantedReplicas(), replicasDefault),
	}
}

// guessFollows sets the Follows of all consumers. It runs when the cluster reaches Version9.
func (f *Fold) guessFollows() {
	for _, old := range f.now.consumers.Values() {
		d := *old
		stream, _ := f.now.StreamByID(d.Consumer.Stream) // a slot may have no stream
		d.Follows = d.seemsToFollow(&stream)
		f.put(&d)
	}
}

func (d *Desc) wantedReplicas() int { return max(len(d.Config.Members), d.Recovery.TargetReplicas) }

func sameRegions(a, b []string) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(r string) bool { return !slices.Contains(b, r) })
}

// regionsToFollow returns the regions for a consumer that follows a stream. Normally these are the stream's regions.
//
// A pinned stream is one whose members a statement has named. Its consumer gets the regions of those nodes, unless
// those regions have too few nodes for the replicas, or include all nodes anyway. No statement has confined the
// consumer to those regions. So further regions are added while too many nodes in them are drained or absent.
func (t *topology) regionsToFollow(stream *Desc, replicas int) []string {
	s := t.snapshot
	if !stream.Pinned || s.cluster < Version9 {
		return stream.Regions
	}
	var pinned Desc
	for _, id := range stream.intendedMembers() {
		if n, ok := s.NodeByID(id); ok && !slices.Contains(pinned.Regions, n.Region) {
			pinned.Regions = append(pinned.Regions, n.Region)
		}
	}
	if slices.Contains(pinned.Regions, "") || s.nodesFor(&pinned) < max(replicas, replicasDefault) {
		return stream.Regions
	}
	for i := 0; i < len(t.sites) && t.stayingIn(&pinned) < replicas; i++ {
		if n := &t.sites[i]; n.stays && stream.within(n.regionName) && !pinned.within(n.regionName) {
			pinned.Regions = append(pinned.Regions, n.regionName)
		}
	}
	if slices.Contains(pinned.Regions, "") || s.nodesFor(&pinned) == s.nodesFor(stream) {
		return stream.Regions
	}
	slices.Sort(pinned.Regions)
	return pinned.Regions
}

// stayingIn counts the nodes in the regions of d that may keep their replicas.
func (t *topology) stayingIn(d *Desc) (nodes int) {
	for i := range t.sites {
		if n := &t.sites[i]; n.stays && d.within(n.regionName) {
			nodes++
		}
	}
	return nodes
}

// inherit fills in the parts of a new consumer's placement that req leaves open, from the placement of the consumer's
// stream.
func (s *Snapshot) inherit(req *CreateRequest, v View) Follows {
	if req.Consumer == nil || req.Members != nil || req.Regions != nil {
		return Follows{}
	}
	follows := Follows{Regions: true, Replicas: req.Replicas == 0}
	stream, _ := s.StreamByID(req.Consumer.Stream)
	if replicas := len(stream.Config.Members); follows.Replicas && replicas > replicasDefault {
		req.Replicas = replicas
	}
	req.Regions = s.followedNow(req.Consumer, cmp.Or(req.Replicas, replicasDefault), stream.Regions, v)
	return follows
}

// followedNow returns the regions that a statement gives to a consumer that follows its stream. If those regions have
// too few usable nodes for the replicas, it returns the fallback regions, so that the statement does not fail. The
// planner moves the consumer later.
func (s *Snapshot) followedNow(c *Consumer, replicas int, fallback []string, v View) []string {
	stream, _ := s.StreamByID(c.Stream)
	t := s.topology(v)
	regions := t.regionsToFollow(&stream, replicas)
	if t.usable(&Desc{Regions: regions}) < replicas {
		return fallback
	}
	return regions
}

// following returns the change that gives a consumer the placement of its stream, or nil if the consumer already has
// that placement. ok is false if there are too few nodes for the change.
func (t *topology) following(d *Desc) (p *PlaceAltered, ok bool) {
	if d.Consumer == nil || d.Config.Old != nil || d.IsRecovering() {
		return nil, false
	}
	stream, exists := t.snapshot.byID.Get(d.Consumer.Stream)
	if !exists {
		return nil, false
	}
	next, wanted := *d, d.wantedReplicas()
	if d.Follows.Replicas {
		wanted = max(stream.wantedReplicas(), replicasDefault)
	}
	if d.Follows.Regions {
		next.Regions = t.regionsToFollow(stream, wanted)
	}
	if sameRegions(next.Regions, d.Regions) && wanted == d.wantedReplicas() {
		return nil, false
	}
	// Like a new consumer, this one accepts fewer replicas in regions with too few nodes, but never fewer than its
	// stream has.
	replicas := min(wanted, max(t.snapshot.nodesFor(&next), len(stream.Config.Members)))
	// A statement has set the number of replicas, and those regions have too few nodes for it.
	if replicas < wanted && !d.Follows.Replicas {
		return nil, false
	}
	members, _ := t.place(request{Desc: &next, replicas: replicas, margin: growthMargin})
	p = &PlaceAltered{From: d.Config.Number, Regions: next.Regions, Replicas: wanted, Follows: d.Follows}
	if !slices.Equal(members, d.Config.Members) {
		p.Members = members
	}
	return p, len(members) == replicas
}

// StayingConsumers lists the consumers that have a replica outside the regions of a stream, and will not follow it.
func (s *Snapshot) StayingConsumers(stream Desc) (list []Desc) {
	outside := func(id replication.NodeID) bool {
		n, _ := s.NodeByID(id)
		return !stream.within(n.Region)
	}
	for d := range s.ConsumersOf(stream.ID) {
		follows := d.Follows.Regions && (d.Follows.Replicas || d.wantedReplicas() <= s.nodesFor(&stream))
		if !follows && slices.ContainsFunc(d.Config.Members, outside) {
			list = append(list, d)
		}
	}
	return list
}

func (c *coder) follows(f *Follows) {
	if c.as >= Version9 {
		c.bool(&f.Regions)
		c.bool(&f.Replicas)
	}
}
