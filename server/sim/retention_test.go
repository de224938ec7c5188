package sim

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// A new limit applies at once, however many streams get one.
func TestManyNewLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		with := calm(3, func(from, to int) time.Duration { return 50 * time.Millisecond })
		with.unlimited = true // no pass comes
		sessions, shut := startWorld(0, with)
		defer shut()
		s := sessions[0]
		names := fillStreams(t, s, state.Retention{})
		time.Sleep(2 * maxAge)
		var altering sync.WaitGroup
		for _, name := range names {
			altering.Go(func() {
				if _, err := s.catalog.Statements.AlterStream(t.Context(), catalog.AlterRequest{Name: name, Options: state.Options{Retention: state.Retention{Age: maxAge}}}); err != nil {
					t.Error(err)
				}
			})
		}
		altering.Wait()
		expectTrimmed(t, s, time.Minute)
	})
}

// Retention must keep up when the round trips for all streams, one after the other, take much longer than its period.
func TestRetentionOfManyStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sessions, shut := apart(0, 3, func(from, to int) time.Duration { return 50 * time.Millisecond })
		defer shut()
		fillStreams(t, sessions[0], state.Retention{Age: maxAge})
		expectTrimmed(t, sessions[0], maxAge+3*retainEvery)
	})
}

// fillStreams creates streams, and then appends an entry to all at once.
func fillStreams(t *testing.T, s *session, r state.Retention) []string {
	ctx := t.Context()
	names := make([]string, 60)
	for i := range names {
		names[i] = fmt.Sprint("s", i)
		_, _, err := s.catalog.Statements.CreateStream(ctx, state.CreateRequest{Name: names[i], Options: state.Options{Retention: r}})
		if err == nil {
			_, _, err = s.claim(ctx, names[i], engine.Wait)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	answered := make(chan error, len(names))
	for _, name := range names {
		if _, err := s.insert(ctx, name, [][]byte{[]byte("1")}, func(r engine.AppendResult) { answered <- r.Err }); err != nil {
			t.Fatal(err)
		}
	}
	for range names {
		if err := <-answered; err != nil {
			t.Fatal(err)
		}
	}
	return names
}

func expectTrimmed(t *testing.T, s *session, after time.Duration) {
	t.Helper()
	time.Sleep(after)
	if old := s.process.host.world.old(); len(old) > 0 {
		t.Errorf("%d replicas are not trimmed: %s", len(old), old[0])
	}
}

// A consumer whose position cannot be read may need every entry.
func TestHoldOfUnreachableConsumer(t *testing.T) {
	stageScene(t, calm(4, allNear), func(s *scene) {
		id, n1 := s.createWritten(1, 2, 3), s.on(1)
		_, _, err := n1.catalog.Statements.CreateStream(s.Context(), state.CreateRequest{Name: "c", Members: s.names(4),
			Consumer: &state.Consumer{Stream: id, Hold: true, Start: state.Position{Entry: 1}}})
		s.must(err)
		retain := func(age time.Duration, want int) {
			s.Helper()
			_, err := n1.catalog.Statements.AlterStream(s.Context(), catalog.AlterRequest{Name: "s", Options: state.Options{Retention: state.Retention{Age: age}}})
			s.must(err)
			s.elapse(10 * time.Second)
			if got, _, err := n1.read(s.Context(), "s", true); len(got) != want || err != nil {
				s.Fatalf("%d entries are left, want %d: %v", len(got), want, err)
			}
		}
		s.crash(4)
		s.elapse(maxAge)
		retain(time.Second, 3)
		s.start(4)
		<-s.on(4).catalog.CaughtUp()
		retain(2*time.Second, 2)
	})
}
