package scenarios

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/tools/longtest"
)

// besideSecond returns the scene for programs that have a second follower, which begins after an entry.
func (s *scene) besideSecond(after int) *scene {
	beside := *s
	beside.second = fmt.Sprint(after)
	return &beside
}

// TestCrowd_Slow fails unless the followers of many keys resume together on a busy stream, each with exactly its entries.
func TestCrowd_Slow(t *testing.T) {
	longtest.Slow(t)
	packages(t)
	t.Parallel()
	pages, missed := longtest.Or(600, 2500), longtest.Or(3, 40)
	url := clienttest.Start(t).URL()
	for _, language := range languages {
		s := newScene(t, url, language, "crowd")
		round := fmt.Sprintf("INSERT INTO @s SELECT 'word', generate_series(1, %d)", pages)
		s.sql(owned + " WITH (writers = 'any', key = 'n')")
		for range 1 + missed {
			s.sql(round)
		}
		term := s.sql("SELECT term FROM @s WHERE entry_id = 1")
		rest := s.keepBusy()
		crowd := s.start("crowd", fmt.Sprint(pages), term, fmt.Sprint(1+missed))
		crowd.expect("resumed")
		trips := s.network.trips.Load()
		s.sql(round)
		crowd.expect("stopped")
		t.Logf("%s: %d pages have resumed in %d round trips, beside %d appends", language, pages, trips, rest())
		if searches := s.network.searches.Load(); searches > int64(pages/4) {
			t.Errorf("%s: %d pages have needed %d statements", language, pages, searches)
		}
	}
}

// keepBusy appends entries of a key that nobody follows, until rest is called.
func (s *scene) keepBusy() (rest func() (appends int)) {
	ctx, cancel := context.WithCancel(s.Context())
	conn, err := pgconn.Connect(ctx, s.url)
	s.must(err)
	count := make(chan int, 1)
	go func() {
		defer conn.Close(ctx)
		appends := 0
		for tick := time.Tick(10 * time.Millisecond); conn.Exec(ctx, s.expand("INSERT INTO @s VALUES ('', 0)")).Close() == nil; <-tick {
			appends++
		}
		count <- appends
	}()
	return func() int { cancel(); return <-count }
}
