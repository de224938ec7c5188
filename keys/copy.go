package keys

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// pieceBytes is how much of a file one call carries.
const pieceBytes = 256 << 10

// copySegment copies the segment that covers entry next from another member, and reports whether it has succeeded. The
// copy transfers 8 bytes for each entry, where building the segment would read the entries themselves. The copy is
// checked when it is used, like any other file.
func (s *stream) copySegment(ctx context.Context, next replication.EntryID) bool {
	x, list := s.index, s.list()
	d, _ := x.catalog.Snapshot().StreamByID(s.id)
	call := func(method string, request []byte) ([]byte, error) {
		return x.cfg.Engine.CallMember(ctx, s.id, d.Config, method, request)
	}
	method, words := rpc.KeySegment, []uint64{uint64(s.id), uint64(next), uint64(lastOf(list).ID)}
	if s.fingerprint != segment.Key {
		method, words = rpc.IndexSegment, append(words, uint64(s.fingerprint))
	}
	name, err := call(method, rpc.Encode(words...))
	seg, ok := segment.Parse(string(name))
	p, hosted := x.cfg.Engine.Progress(s.id)
	if err != nil || !ok || !hosted || !s.owns(seg) || seg.Last.ID > p.Commit() || !x.hasRoomFor(seg) {
		return false
	}
	err = x.cfg.Dir.Write(seg.Name(), true, func(w io.Writer) error {
		for offset := uint64(0); ; offset += pieceBytes {
			piece, err := call(rpc.KeyFile, append(rpc.Encode(offset), name...))
			if err != nil {
				return err
			}
			if _, err := w.Write(piece); err != nil || len(piece) < pieceBytes {
				return err
			}
		}
	})
	if err == nil {
		s.add(seg)
	}
	return lastOf(s.list()) == seg.Last
}

func (x *Index) hasRoomFor(seg segment.Segment) bool {
	space := x.cfg.Storage.Space()
	return space.Room == node.RoomEnough && (space.Reserve == 0 || space.Free >= space.Reserve+seg.Bytes())
}

var errNoSegment = errors.New("this node has no such segment")

// serveSegment answers rpc.KeySegment and rpc.IndexSegment. It checks the segment first, or else the caller would
// copy a bad one again and again.
func (x *Index) serveSegment(ctx context.Context, request []byte) ([]byte, error) {
	w := append(rpc.Decode[replication.EntryID](request), replication.EntryID(segment.Key))
	s, entry, after := x.stream(replication.StreamID(w[0]), segment.Fingerprint(w[3])), w[1], w[2]
	if s == nil {
		return nil, errNoSegment
	}
	list := s.list()
	i := slices.IndexFunc(list, func(seg segment.Segment) bool { return span{seg.First(), seg.Last.ID}.has(entry) })
	if i < 0 || list[i].Blind || after != 0 && list[i].After.ID != after {
		return nil, errNoSegment
	}
	return []byte(list[i].Name()), s.verify(ctx, list[len(list)-1])
}

// serveFile answers rpc.KeyFile.
func (x *Index) serveFile(_ context.Context, request []byte) ([]byte, error) {
	seg, ok := segment.Parse(string(request[8:]))
	s := x.stream(seg.Stream, seg.Index)
	if !ok || s == nil {
		return nil, errNoSegment
	}
	piece, err := segment.ReadPiece(x.cfg.Dir, seg, binary.BigEndian.Uint64(request), pieceBytes)
	s.discardDamaged(err)
	return piece, err
}
