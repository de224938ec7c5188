package sim

import "github.com/walle-log/walle/replication"

// trafficFactor limits the bytes that a world with bandwidth may send, as a multiple of the bytes that are needed.
// The factor is above 1 because a replica whose donors have slow disks may ask several of them before the first one
// answers.
const trafficFactor = 3

// traffic counts the entries that cross the links of a world with bandwidth.
type traffic struct {
	got             map[delivery]bool
	carried, needed int     // bytes
	usefulAt        instant // when a part of a needed entry last arrived
	noticedAt       instant // when a machine was last sent Underway
}

// delivery is an entry that one life of a host has received, from or for a claim. It is needed only once.
type delivery struct {
	host  replication.NodeID
	life  int32
	claim replication.ClaimID
	entry replication.Chain
}

// count checks that the bytes sent stay within a small multiple of the bytes needed. It is called for each piece of a
// message; the parameter last says that the message is complete.
func (b *bandwidth) count(to *host, e *replication.Envelope, last bool) {
	w, t := b.world, &b.traffic
	if t.got == nil {
		t.got = make(map[delivery]bool)
	}
	for _, entry := range replication.EntriesOf(e.Msg) {
		d, size := delivery{to.id, to.life, e.Claim, entry.Chain}, entry.Size()*b.scale
		if !t.got[d] {
			t.usefulAt = w.now
		}
		if !last {
			continue
		}
		t.carried += size
		if !t.got[d] {
			t.got[d] = true
			t.needed += size
		}
	}
	if t.carried > trafficFactor*t.needed+w.weights.group()*b.scale {
		w.fail(CheckTraffic, "the links have carried %d bytes of entries, of which %d were needed", t.carried, t.needed)
	}
}

// progressAt is when the links last carried something useful; 0 in a world without bandwidth.
func (b *bandwidth) progressAt() instant {
	if b == nil {
		return 0
	}
	return b.traffic.usefulAt
}

// postponed returns the deadline of a proposal, given that its timeout may have restarted with the last Underway.
func (b *bandwidth) postponed(deadline instant) instant {
	if b == nil {
		return deadline
	}
	x := &b.world.weights
	return max(deadline, b.traffic.noticedAt+instant(x.outageMax+2*x.proposalDeadline)) // a pause delays the notice
}
