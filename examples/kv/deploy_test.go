package main

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/tools/longtest"
)

// TestDeployment_Slow follows docs/guide/deploy.md. It fails if a deployment or a rollback loses a write, if the new command
// works before the upgrade, or if the old version runs after it.
func TestDeployment_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Run("one stream", func(t *testing.T) { testDeployment(t, "0") })
	t.Run("partitions", func(t *testing.T) { testDeployment(t, "3") })
}

func testDeployment(t *testing.T, partitions string) {
	cluster := clienttest.Start(t)
	flags := []string{"-partitions", partitions, "-lease", "5s"} // an instance that stops resigns, so no step waits for the lease
	anna, ben := newInstance(t, cluster, flags...), newInstance(t, cluster, flags...)
	anna.version, ben.version = "1", "1"
	want := map[string]string{}
	anna.start().put(want, "stock", "10")
	ben.start().check(want)

	replace := func(i *instance, version string) {
		if err := i.Stop(); err != nil {
			t.Fatal(err)
		}
		i.version = version
		i.start()
	}
	roll := func(version string) {
		for _, i := range []*instance{anna, ben} {
			replace(i, version)
			i.put(want, fmt.Sprint("step", len(want)), "version "+version)
			i.check(want)
		}
	}

	roll("2")
	anna.do("PATCH", "stock", "5", http.StatusNotImplemented) // not enabled, so a rollback is still possible
	roll("1")

	roll("2")
	anna.do("POST", "upgrade", "", http.StatusNoContent)
	ben.do("PATCH", "stock", "5", http.StatusOK)
	want["stock"] = "15"

	// A rollback is now a mistake, but loses nothing.
	replace(anna, "1")
	if err := anna.Wait(); err == nil || !strings.Contains(anna.Log(), client.ErrOutdated.Error()) {
		t.Fatalf("after the upgrade, version 1 ends with %v, want ErrOutdated", err)
	}
	ben.check(want)
	if err := ben.Stop(); err != nil {
		t.Fatal(err)
	}
	anna.version = "2"
	anna.start().check(want)
}
