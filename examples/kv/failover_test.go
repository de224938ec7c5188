package main

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/tools/longtest"
)

// TestCutOff_Slow fails if a leader that is cut off serves a stale read, or if an acknowledged write is lost.
func TestCutOff_Slow(t *testing.T) {
	longtest.Slow(t)
	f := failOver(t, (*instance).CutOff)
	expectRed(t, f.old.send("GET", "apple", "")())
	f.old.Heal()
	f.checkBoth()
}

// TestFreeze_Slow fails if a leader serves a stale read just after a long pause, or if an acknowledged write is lost.
func TestFreeze_Slow(t *testing.T) {
	longtest.Slow(t)
	f := failOver(t, (*instance).Freeze)
	read := f.old.send("GET", "apple", "") // it waits in the socket, so the old leader finds it as it wakes up
	f.old.Thaw()
	expectRed(t, read())
	f.checkBoth()
}

// TestCrash_Slow fails if a leader serves a stale read just after its restart, or if an acknowledged write is lost.
func TestCrash_Slow(t *testing.T) {
	longtest.Slow(t)
	f := failOver(t, (*instance).Kill)
	f.old.start().check(f.want)
	f.checkBoth()
}

// failover is a service whose leader has changed.
type failover struct {
	old, next *instance
	want      map[string]string        // the acknowledged writes
	inFlight  map[string]func() answer // the writes around the fault; each key is also its value
}

// failOver strikes the leader amid writes. It returns when the next leader has changed the apple from green to red.
func failOver(t *testing.T, fault func(*instance)) *failover {
	cluster := clienttest.Start(t)
	f := &failover{want: map[string]string{}, inFlight: map[string]func() answer{}}
	f.old = newInstance(t, cluster).start()
	f.old.put(f.want, "apple", "green")
	f.next = newInstance(t, cluster).start()
	f.next.check(f.want)

	for n := range 40 {
		if n == 30 {
			f.old.put(f.want, "pear", "ripe") // acknowledged just before the fault
		}
		if n == 35 {
			fault(f.old)
		}
		key := fmt.Sprint("key", n)
		f.inFlight[key] = f.old.send("PUT", key, key)
	}
	f.next.awaitLead()
	f.next.put(f.want, "apple", "red")
	return f
}

// expectRed accepts a refusal or the current value.
func expectRed(t *testing.T, got answer) {
	t.Helper()
	refused := got.status == http.StatusTemporaryRedirect || got.status == http.StatusServiceUnavailable
	if !refused && got != (answer{http.StatusOK, "red"}) {
		t.Fatalf("a stale read: %v", got)
	}
}

// checkBoth compares the acknowledged writes with the next leader's store, and then with the old leader's.
func (f *failover) checkBoth() {
	for key, wait := range f.inFlight {
		if wait().status == http.StatusNoContent {
			f.want[key] = key
		}
	}
	f.next.check(f.want)
	f.next.Kill()
	f.old.check(f.want)
}
