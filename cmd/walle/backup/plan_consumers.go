package backup

import (
	"cmp"
	"slices"
	"time"
)

// At a time T between two records, a consumer is no further back than the earlier record says, unless it was restarted
// in between. The later record has only its last start, and the time since which it has had its name:
//
//	its last start is        the consumer is restored
//	in the earlier record    at its position there
//	between that and T       at that start, or at its later position if that was acknowledged by T
//	after T, or it is gone   at its position in the earlier record, unconfirmed: there may have been a start before T too
//
//	it got its name
//	by T                     under that name
//	after T, or it is gone   unconfirmed, under its name in the earlier record, unless another one had that at T
//
// A name that a consumer got after T may have belonged to one that no record has. So it is restored too, without a
// position. Its reader then has to wait for an operator, and cannot create it at another entry.

// consumersAt gives jobs the consumers of time t. later is the record after t, or the one that began at t.
func consumersAt(t time.Time, jobs []*job, later *indexed) {
	holders := make(map[string]streamKey) // the consumer that each name meant at t
	for _, s := range later.streams {
		for _, o := range s.Consumers {
			if !o.Named.After(t) {
				holders[o.Name] = o.key()
			}
		}
	}
	recorded := make([][]consumer, len(jobs))
	for i, j := range jobs {
		next := cmp.Or(later.streams[j.key()], new(stream)).Consumers
		recorded[i] = slices.Concat(j.Consumers, next)
		list := merged(t, j.Consumers, next)
		j.Consumers = nil
		for _, o := range list {
			if holder, held := holders[o.Name]; !o.Named.After(t) && (!held || holder == o.key()) {
				holders[o.Name], j.Consumers = o.key(), append(j.Consumers, o.at(t))
			}
		}
	}
	for i, j := range jobs {
		for _, o := range recorded[i] {
			if _, held := holders[o.Name]; !held && o.Named.After(t) {
				o.Unread = true
				holders[o.Name], j.Consumers = o.key(), append(j.Consumers, o)
			}
		}
	}
}

// doubtAfterRecovery makes all consumers unconfirmed if a stream may lack entries: these may be the results of any.
func doubtAfterRecovery(jobs []*job) {
	if !slices.ContainsFunc(jobs, func(j *job) bool { return j.recovered }) {
		return
	}
	for _, j := range jobs {
		for i := range j.Consumers {
			j.Consumers[i].Unconfirmed = true
		}
	}
}

// at returns o without what it did after t.
func (o consumer) at(t time.Time) consumer {
	if o.Started.After(t) {
		o.Unread = true
	} else if o.AckedAt.After(t) {
		o.rewindToStart()
	}
	return o
}

// merged returns the consumers that a stream has in two records, with their last starts and names up to t.
func merged(t time.Time, earlier, later []consumer) (list []consumer) {
	unmatched := consumersByKey(later)
	for _, o := range earlier {
		next, remains := unmatched[o.key()]
		delete(unmatched, o.key())
		name, named := o.Name, o.Named
		switch {
		case remains && next.Started.Equal(o.Started):
			o.FormerNames, o.Unconfirmed = next.FormerNames, o.Unconfirmed || next.Unconfirmed
		case remains && !next.Started.After(t):
			o = next
		default:
			o.Unconfirmed = true
		}
		if remains && !next.Named.After(t) {
			o.Name, o.Named = next.Name, next.Named
		} else {
			o.Name, o.Named, o.Unconfirmed = name, named, true
		}
		list = append(list, o)
	}
	for _, o := range later {
		if _, ok := unmatched[o.key()]; ok {
			list = append(list, o)
		}
	}
	return list
}

// reserveNames sets the former names of the streams of consumers. These include a stream's name in the backup if it
// gets another one, but no name that the plan gives to a stream.
func reserveNames(jobs []*job) {
	planned := make(map[string]bool, len(jobs))
	for _, j := range jobs {
		planned[j.as] = true
	}
	for _, j := range jobs {
		j.Consumers = slices.Clone(j.Consumers)
		for i := range j.Consumers {
			o := &j.Consumers[i]
			names := append(slices.Clone(o.FormerNames), j.Name)
			slices.Sort(names)
			o.FormerNames = slices.DeleteFunc(slices.Compact(names), func(n string) bool { return planned[n] })
			o.Unconfirmed = o.Unconfirmed || j.as != j.Name && planned[j.Name] // its reader may read the other stream
		}
	}
}
