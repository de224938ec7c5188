package recovery

import (
	"errors"
	"testing"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/archivetest"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
)

// A record that release 0.4 has marked as unconfirmed, or written beside a rival, may be a clone's. A recovery must neither
// take it nor ignore it without an operator.
func TestDoubtsOfRelease4(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, sign := range []string{"mark", "dispute"} {
		ctx, store, d := t.Context(), &archivetest.Store{Name: "first"}, state.Desc{ID: 7}
		at := archive.Surveyed{At: 1, Root: archive.Root{Store: store, Cluster: "c"}}
		record := archive.Record{Revision: 5, Stream: state.StreamDump{ID: d.ID}}
		record.First, record.Last.ID = 1, 10
		_, err := at.Root.Folder(d.ID).PutRecord(ctx, record)
		must(err)
		files := map[string]string{"mark": store.Names("/records/")[0] + ".unconfirmed", "dispute": "c/signatures/1-disputed"}
		must(store.Put(ctx, files[sign], []byte("x")))
		at.Records, err = at.Root.Survey(ctx, timeline.NewTree())
		must(err)
		at.Dispute, err = at.Root.Dispute(ctx)
		must(err)

		found := survey{&archive.Survey{Locations: []archive.Surveyed{at}, Settings: new(state.Archive)}}
		for _, choice := range []state.Choice{state.Evident, state.Named, state.Forced} {
			found.Settings.Timelines.Missed.Choice = choice
			taken, err := found.missedBy(ctx, d)
			if errors.As(err, new(archive.Doubt)) != (choice == state.Evident) || (taken != nil) != (choice == state.Named) {
				t.Errorf("with a %s and choice %d, the recovery takes %+v: %v", sign, choice, taken, err)
			}
		}
	}
}
