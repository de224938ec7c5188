package backup

import (
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
)

// A restore to a time must name the streams whose dates were in the future at their backup, even if these have passed since.
func TestFutureDatesAreNamed(t *testing.T) {
	began := time.Now().Add(-24 * time.Hour)
	dated := func(name string, created, last time.Duration) stream {
		return stream{StreamDump: state.StreamDump{Name: name, Created: began.Add(created)},
			Last: position{ID: 1, At: began.Add(last).UnixMicro()}}
	}
	r := &record{Streams: []stream{dated("right", -time.Hour, time.Minute), dated("appended", 0, 5*time.Hour), dated("created", 5*time.Hour, 0)}}
	var said strings.Builder
	p := &planner{history: &history{records: []recordName{{began: began}, {began: began.Add(time.Hour)}}},
		folders:   &folders{byKey: map[streamKey]*folder{}},
		selection: selection{until: target{at: began}}, loaded: map[int]*indexed{0: {r, r.byKey()}},
		warn: func(text string) { said.WriteString(text) }}
	if _, err := p.asOfTime(t.Context()); err != nil || strings.Contains(said.String(), `"right"`) {
		t.Errorf("%s, %v", &said, err)
	}
	wantSays(t, said.String(), `"appended" has entries that are dated in the future`, `"created" has a creation time in the future`)
}
