package engine_test

import (
	"bytes"
	"encoding/binary"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication/node"
)

// fixedSpace is a storage whose free space never changes.
type fixedSpace struct{ node.Storage }

func (fixedSpace) Space() node.Space { return node.Space{Free: 7, Total: 8, Reserve: 2} }

// Nodes of two releases call each other during an upgrade, so the bytes of requests and answers must not change.
func TestCallFormats(t *testing.T) {
	words := func(list ...uint64) (b []byte) {
		for _, w := range list {
			b = binary.BigEndian.AppendUint64(b, w)
		}
		return b
	}
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 2, 0)
		n := f.Nodes[0]
		n.Stop()
		n.Wrap = func(s node.Storage) node.Storage { return fixedSpace{s} }
		n.Start()
		c := f.claim(0, engine.Wait, long)
		since := uint64(time.Now().UnixMicro())
		f.mustAppend(c, 5)
		f.waitCommitted(0, 5)
		nonce := f.awaitPromise(0, 1)[0].Status.Claim.Nonce
		progress, _ := n.Engine.Progress(stream)
		version, _ := progress.StateVersion()
		call := func(method string, request []byte) ([]byte, error) {
			answer, err := f.Nodes[1].Net.Call(f.ctx, n.Peer.ID, method, request)
			return answer, engine.FromPeer(err)
		}
		for _, test := range []struct {
			method          string
			request, answer []byte
		}{
			{"engine/bounds", words(100, 4, 1000), words(1, 5)},
			{"engine/within", words(100, 5, 1), words(0)},
			{"engine/space", nil, append(words(7, 8, 2), 0)},
			{"engine/sizes", words(100, 101), words(0, 0)},
			{"engine/synced", nil, []byte{1}},
			{"engine/commits", words(101, 100), words(100, 5)},
			{"engine/damage", words(100), nil},
			{"engine/token", words(100, nonce), words(1)},
			{"engine/token", words(100, nonce+1), words(0)},
			{"engine/since", words(100, nonce), words(since)},
			{"engine/version", words(100, version+1), words(version)},
			{"engine/scrubbed", words(100), words(0, 0, 0, 0)},
			{"engine/vouch", words(100, 2), words(0)},
			{"engine/verify", words(100, 2), words(0)},
			{"engine/vouch", words(100, 2), words(1)},
		} {
			if got, err := call(test.method, test.request); err != nil || !bytes.Equal(got, test.answer) {
				t.Errorf("%s answers %x with %x, want %x: %v", test.method, test.request, got, test.answer, err)
			}
		}
		before := words(uint64(time.Now().UnixMicro()))
		got, err := call("engine/wall", nil)
		if after := words(uint64(time.Now().UnixMicro())); bytes.Compare(before, got) > 0 || bytes.Compare(got, after) > 0 {
			t.Errorf("engine/wall answers %x, want %x to %x: %v", got, before, after, err)
		}
		for _, method := range []string{"engine/bounds", "engine/sizes", "engine/later"} {
			_, err := call(method, []byte{1})
			wantKind(t, err, engine.KindUnsupported)
		}
	})
}
