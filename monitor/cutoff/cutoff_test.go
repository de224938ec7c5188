package cutoff

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
)

// A node must count as cut off only while it has lacked every majority for some seconds.
func TestIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := catalogtest.New(t, 3)
		self := c.Nodes[0]
		d := &Detector{Self: self.Peer.ID, Catalog: c.Catalogs[0].Snapshot, Links: self.Net.Peers}
		want := func(isCutOff bool, after time.Duration, when string) {
			t.Helper()
			time.Sleep(after)
			if d.IsCutOff() != isCutOff {
				t.Fatalf("%v after %s, IsCutOff is %t", after, when, !isCutOff)
			}
		}
		create := func(name string, members ...string) {
			t.Helper()
			_, _, err := c.Catalogs[0].Statements.CreateStream(t.Context(), state.CreateRequest{Name: name, Members: members})
			if err != nil {
				t.Fatal(err)
			}
		}
		want(false, time.Minute, "the start of an idle cluster without streams")
		create("everywhere")
		c.Kill(2)
		want(false, 10*time.Second, "the loss of a minority")
		c.Kill(1)
		want(false, 3*time.Second, "the loss of the majority")
		want(true, 3*time.Second, "that")
		c.Start(1)
		want(false, 2*time.Second, "the return of the majority")

		before := d.Catalog()
		create("here", self.Peer.Name)
		c.Kill(1)
		want(false, 10*time.Second, "the loss of all majorities but that of one stream")
		d.Catalog = func() *state.Snapshot { return before }
		want(true, 0, "that stream has left the catalog")
	})
}
