package main

import "testing"

// In the image, the demo must say that it cannot be reached from the host, and what to run instead.
func TestDemoInImage(t *testing.T) {
	t.Setenv("WALLE_SQL", ":7432")
	launch(t, "demo", "--nodes", "0").wantExit(exitRefused, "listens only on loopback", "-e WALLE_INSECURE=true walle")
}
