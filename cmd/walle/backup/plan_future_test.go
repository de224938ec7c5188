package backup

import (
	"fmt"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
)

// A restore to a time must refuse the streams whose dates were in the future at their backup, even if these have passed since.
func TestFutureDatesAreNamed(t *testing.T) {
	began := time.Now().Add(-24 * time.Hour)
	dated := func(name string, created, last time.Duration) stream {
		return stream{StreamDump: state.StreamDump{Name: name, Created: began.Add(created)},
			Last: position{ID: 1, At: began.Add(last).UnixMicro()}}
	}
	r := &record{Streams: []stream{dated("right", -time.Hour, time.Minute), dated("appended", 0, 5*time.Hour), dated("created", 5*time.Hour, 0)}}
	p := &planner{history: &history{records: []recordName{{began: began}, {began: began.Add(time.Hour)}}},
		folders:   &folders{byKey: map[streamKey]*folder{}},
		selection: selection{until: target{at: began}}, loaded: map[int]*indexed{0: {r, r.byKey()}}}
	all, err := p.asOfTime(t.Context())
	must(t, err)
	refusals := make(map[string]error)
	for _, j := range all.jobs {
		refusals[j.as] = j.err
	}
	must(t, refusals["right"])
	wantSays(t, fmt.Sprint(refusals["appended"]), "has entries that are dated in the future")
	wantSays(t, fmt.Sprint(refusals["created"]), "has a creation time in the future")
}
