package backup

import (
	"slices"
	"time"
)

// At a time T between two records, a consumer is no further back than the earlier record says, unless it was restarted
// or created anew in between. The later record has only the last such start:
//
//	its last start is        the consumer is restored
//	in the earlier record    at its position there
//	between that and T       at that start, or at its later position if that was acknowledged by T
//	after T, or it is gone   at its position in the earlier record, unconfirmed: there may have been a start before T too

// laterConsumers is what the record after the target's time says of consumers.
type laterConsumers struct {
	list  []consumer           // of the job's stream
	homes map[string]streamKey // the streams of all that existed at that time
}

// consumerHomes returns the streams of those consumers of a record that existed at t, by their names.
func consumerHomes(t time.Time, r *record) map[string]streamKey {
	homes := make(map[string]streamKey)
	for i := range r.Streams {
		for _, o := range r.Streams[i].Consumers {
			if !o.Created.After(t) {
				homes[o.Name] = r.Streams[i].key()
			}
		}
	}
	return homes
}

// consumersAt gives a job the consumers of a time; zero is the end of the backup.
func (j *job) consumersAt(t time.Time) {
	if t.IsZero() {
		return
	}
	if j.later != nil {
		j.Consumers = j.later.merged(t, j.key(), j.Consumers)
	}
	j.Consumers = slices.DeleteFunc(slices.Clone(j.Consumers), func(o consumer) bool { return o.Created.After(t) })
	for i := range j.Consumers {
		if o := &j.Consumers[i]; o.Started.After(t) {
			o.Unread = true
		} else if o.AckedAt.After(t) {
			o.Entry = min(o.Entry, o.Start)
		}
	}
}

// merged returns the consumers that a stream has in the earlier record, with what happened to them up to t.
func (l *laterConsumers) merged(t time.Time, stream streamKey, earlier []consumer) (list []consumer) {
	unmatched := make(map[string]consumer, len(l.list))
	for _, o := range l.list {
		unmatched[o.Name] = o
	}
	for _, o := range earlier {
		next, remains := unmatched[o.Name]
		delete(unmatched, o.Name)
		switch home, exists := l.homes[o.Name]; {
		case exists && home != stream: // it was dropped, and its name has gone to a consumer of another stream
			continue
		case remains && next.Started.Equal(o.Started):
			o.FormerNames, o.Unconfirmed = next.FormerNames, o.Unconfirmed || next.Unconfirmed
		case remains && !next.Started.After(t):
			o = next
		default:
			o.Unconfirmed = true
		}
		list = append(list, o)
	}
	for _, o := range l.list {
		if _, ok := unmatched[o.Name]; ok {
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
			names := append(slices.Clone(j.Consumers[i].FormerNames), j.Name)
			slices.Sort(names)
			j.Consumers[i].FormerNames = slices.DeleteFunc(slices.Compact(names), func(n string) bool { return planned[n] })
		}
	}
}
