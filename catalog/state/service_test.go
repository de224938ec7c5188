package state

import (
	"testing"
	"time"
)

// Two statements may each find that its option fits the stream. The second entry must not give a service a retention.
func TestServiceHasNoRetention(t *testing.T) {
	service, retention := Options{Service: "seats"}, Options{Retention: Retention{Age: time.Hour}}
	for _, order := range [][2]Options{{service, retention}, {retention, service}} {
		l, _, _ := withIndependent(t)
		id := l.add(&StreamCreated{Name: "log", Members: l.fold.now.NodeIDs()}).Desc.ID
		first := l.add(&StreamAltered{ID: id, Options: order[0]})
		second := l.add(&StreamAltered{ID: id, Options: order[1]})
		if d, _ := l.fold.now.StreamByID(id); first.Err != nil || second.Err == nil || d.Options != first.Desc.Options {
			t.Errorf("%v, then %v, and the stream has %+v", first.Err, second.Err, d.Options)
		}
	}
}
