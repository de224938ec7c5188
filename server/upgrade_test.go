package server

import (
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication/grpcnet"
)

// A node must refuse to start beside release 0.10 while that release can still open its directory, even if release 0.11
// has run in the directory. Afterwards, an old node must not keep it from starting.
func TestFirstStartBesideOldRelease(t *testing.T) {
	old, oldNet := formed("n2", 12), listenAs(t, 12)
	old.version = "v0.10.0"
	s := newServer(Config{Data: t.TempDir(), Peer: "127.0.0.1:0"}, slog.New(slog.DiscardHandler))
	t.Cleanup(func() {
		if err := s.close(); err != nil {
			t.Error(err)
		}
	})
	if err := s.openStore(t.Context()); err != nil {
		t.Fatal(err)
	}
	old.founders = []grpcnet.Peer{s.self, {ID: 12, Name: "n2", Addr: oldNet.Addr()}}
	old.number = clusterNumber(old.founders)
	oldNet.Serve(grpcnet.Handlers{Hello: old.answer})
	founders, err := json.Marshal(old.founders)
	const recordOf011 = "peers-checked"
	if err := errors.Join(err, s.store.SetMeta(metaFounders, founders), s.store.Form("n1", old.number),
		s.store.RaiseFormat(int(state.Version12)), s.store.SetMeta(recordOf011, nil)); err != nil {
		t.Fatal(err)
	}

	if err := s.checkFirstStart(t.Context()); err == nil || !strings.Contains(err.Error(), "no rolling upgrade") {
		t.Errorf("the first start: %v", err)
	}
	if err := errors.Join(s.store.RaiseFormat(int(state.VersionOldest)), s.checkFirstStart(t.Context())); err != nil {
		t.Errorf("a later start: %v", err)
	}
}
