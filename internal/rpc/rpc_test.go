package rpc

import (
	"context"
	"errors"
	"testing"
)

// Nodes of two releases call each other during an upgrade, so a released method must keep its name, and must accept
// the same requests.
func TestReleasedMethods(t *testing.T) {
	const none = -1
	released := []struct {
		method, name      string
		accepted, refused int // sizes of requests
	}{
		{Bounds, "engine/bounds", 24, 16},
		{Within, "engine/within", 24, 32},
		{Wall, "engine/wall", 0, none},
		{Clock, "clock/read", 0, none},
		{Backdated, "clock/backdated", 0, none},
		{Reading, "engine/reading", 8, 0},
		{FirstAt, "engine/first-at", 16, 8},
		{Expired, "engine/expired", 8, 0},
		{LeadAt, "engine/lead-at", 16, 8},
		{Space, "engine/space", 0, none},
		{Sizes, "engine/sizes", 65536, 65544},
		{Synced, "engine/synced", 0, none},
		{Step, "engine/step", 0, none},
		{Commits, "engine/commits", 65536, 65544},
		{Damage, "engine/damage", 8, 0},
		{ClaimTerm, "engine/token", 16, 8},
		{ClaimSince, "engine/since", 16, 8},
		{RestartWait, "engine/restart-wait", 8, 16},
		{Standbys, "engine/standbys", 1, none},
		{Reigns, "engine/reigns", 1, none},
		{Losses, "engine/losses", 1, none},
		{ClaimLatency, "engine/latency", 16, 8},
		{StateVersion, "engine/version", 16, 8},
		{Scrubbed, "engine/scrubbed", 1 << 20, 9},
		{Verified, "engine/vouch", 16, 8},
		{Verify, "engine/verify", 16, 8},
		{Append, "catalog/append", 8 << 20, 8<<20 + 1},
		{Relay, "catalog/relay", 8 << 20, 8<<20 + 1},
		{Announce, "catalog/announce", 8 << 20, 8<<20 + 1},
		{ReachedOn, "catalog/reached-on", 16, 8},
		{System, "catalog/system", 0, none},
		{Reached, "catalog/reached", 1, 8<<20 + 1},
		{Unchanged, "catalog/unchanged", 32, 24},
		{Informed, "catalog/informed", 16, 8},
		{Saved, "catalog/saved", 0, none},
		{Fetch, "catalog/fetch", 3, none},
		{Copies, "catalog/copies", 3, none},
		{Discard, "catalog/discard", 3, none},
		{Keys, "keys/read", 33, none},
		{KeysOrIDs, "keys/ids", 33, none},
		{KeySegment, "keys/segment", 24, 16},
		{KeyFile, "keys/file", 80, 7},
		{IndexSegment, "index/segment", 32, 24},
		{IndexLookUp, "index/read", 33, none},
		{IndexProgress, "index/progress", 0, none},
		{KeyProgress, "keys/progress", 2, none},
		{ArchiveProbe, "archive/probe", 2, none},
		{ArchiveVerify, "archive/verify", 2, none},
		{ArchiveVerifying, "archive/verifying", 2, none},
		{ArchiveLacks, "archive/lacks", 2, none},
		{ArchiveAcquired, "archive/acquired", 2, none},
		{ArchiveOwned, "archive/owned", 2, none},
		{Purge, "purge", 2, none},
		{Health, "health", 2, none},
		{Metrics, "metrics", 0, none},
		{Sessions, "sessions", 2, none},
		{Usage, "usage", 2, none},
	}
	if len(released) != len(requests) {
		t.Errorf("the table has %d methods, and this test %d", len(requests), len(released))
	}
	var mux Mux
	zeros := make([]byte, 8<<20+1)
	for _, r := range released {
		if _, err := mux.Serve(t.Context(), r.name, zeros[:r.accepted]); !errors.Is(err, ErrStarting) {
			t.Errorf("%s without a handler: %v", r.name, err)
		}
		mux.Handle(r.method, func(context.Context, []byte) ([]byte, error) { return []byte(r.name), nil })
		if answer, err := mux.Serve(t.Context(), r.name, zeros[:r.accepted]); string(answer) != r.name {
			t.Errorf("%s with %d bytes reaches %q: %v", r.name, r.accepted, answer, err)
		}
		if r.refused == none {
			continue
		}
		if _, err := mux.Serve(t.Context(), r.name, zeros[:r.refused]); !errors.Is(err, ErrUnsupported) {
			t.Errorf("%s with %d bytes: %v", r.name, r.refused, err)
		}
	}
	if _, err := mux.Serve(t.Context(), "engine/later", nil); !errors.Is(err, ErrUnsupported) {
		t.Errorf("an unknown method: %v", err)
	}
}

// echo answers with the request.
type echo struct{}

func (echo) Call(_ context.Context, _ int, _ string, request []byte) ([]byte, error) {
	return request, nil
}

// Callers index the answer of CallWords, so one of another size must be an error.
func TestCallWords(t *testing.T) {
	const two = "\x00\x00\x00\x00\x00\x00\x01\x02\x00\x00\x00\x00\x00\x00\x00\x03"
	if got := Encode[uint64](258, 3); string(got) != two {
		t.Errorf("two words are encoded as %x", got)
	}
	for size := range len(two) + 1 {
		got, err := CallWords(t.Context(), echo{}, 1, Wall, []byte(two[:size]), 1)
		if (err == nil) != (size == 8) || err == nil && got[0] != 258 {
			t.Errorf("an answer of %d bytes gives %v, %v", size, got, err)
		}
	}
}
