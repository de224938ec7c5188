package backup

import (
	"cmp"
	"slices"
	"time"
)

// At a time T between two records, a consumer is at or beyond its position in the earlier record, unless it was
// restarted in between. The later record has only the consumer's last start, and the time at which it got its name. An
// unconfirmed consumer is one whose position an operator has to check:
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
// A name that a consumer got after T may have belonged at T to a consumer that no record has. So that name is restored
// too, without a position. Its reader then has to wait for an operator, and cannot create the consumer at some other
// entry.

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

// doubtAfterRecovery marks all consumers as unconfirmed if any stream may lack entries. The missing entries could be
// the results of any consumer.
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

// at returns the consumer o as it was at time t, without its later progress.
func (o consumer) at(t time.Time) consumer {
	if o.Started.After(t) {
		o.Unread = true
	} else if o.AckedAt.After(t) {
		o.rewindToStart()
	}
	return o
}

// merged combines a stream's consumers from two records. Each gets its last start and its last name up to time t.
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

// reserveNames sets each consumer's list of its stream's former names. If the stream is restored under a new name, the
// list includes its name in the backup. It never includes a name that the plan gives to a stream.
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
			// The consumer's reader may read the other stream, which gets the old name.
			o.Unconfirmed = o.Unconfirmed || j.as != j.Name && planned[j.Name]
		}
	}
}
