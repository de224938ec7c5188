package client

import (
	"testing"
	"testing/synctest"
)

// feedOfBytes returns a feed after entry 1, whose entries are their own keys.
func feedOfBytes() *feed {
	columns, _ := Entry{}.Raw()
	return newFeed(schema{columns: columns}, Position{Entry: 1, Term: 1}, func() {})
}

// A follower of a quiet key must advance with the feed, or a trim would end it.
func TestFeedCarriesQuietKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, at := feedOfBytes(), Position{Entry: 1, Term: 1}
		go func() {
			synctest.Wait()
			for id := int64(2); id < 6; id++ {
				f.add(Entry{Position: Position{Entry: id, Term: 1}, Data: make([]byte, feedBytes/2)}, nil)
			}
			f.add(Entry{}, ErrTrimmed)
		}()
		if _, err := f.next(t.Context(), &at, filter{true, "quiet"}); err != errLeftFeed || at.Entry != 5 {
			t.Errorf("it ends at entry %d with %v", at.Entry, err)
		}
	})
}

// A follower that joins ahead of the feed must not continue in another history.
func TestFeedComparesTerms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, at := feedOfBytes(), Position{Entry: 2, Term: 2}
		go func() {
			synctest.Wait()
			f.add(Entry{Position: Position{Entry: 2, Term: 1}, Data: []byte("b")}, nil)
			f.add(Entry{Position: Position{Entry: 3, Term: 1}, Data: []byte("a")}, nil)
		}()
		if e, err := f.next(t.Context(), &at, filter{true, "a"}); err != errLeftFeed {
			t.Errorf("it gets entry %d, and error %v", e.Entry, err)
		}
	})
}
