package keys

import (
	"context"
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

var (
	// segmentCall asks a member for the file name of the segment that covers an entry.
	segmentCall = rpc.Declare[segmentRequest, string]("index/segment", rpc.Fixed, rpc.Text)
	// keySegmentCall is like segmentCall, for the index of a stream's key.
	keySegmentCall = rpc.Declare[segmentPlace, string]("keys/segment", rpc.Fixed, rpc.Text)
	// fileCall asks for a piece of a segment's file.
	fileCall = rpc.Declare[fileRequest, []byte]("keys/file", rpc.AtMost(1<<10, codeFileRequest), rpc.Bytes)
)

// segmentPlace describes the segment that covers Entry. Unless After is 0, the segment must begin right after that entry.
type segmentPlace struct {
	Stream       replication.StreamID
	Entry, After replication.EntryID
}

type segmentRequest struct {
	Place segmentPlace
	Index segment.Fingerprint
}

type fileRequest struct {
	Offset uint64
	Name   string
}

func codeFileRequest(c *rpc.Coder, r *fileRequest) {
	rpc.Word(c, &r.Offset)
	rpc.Text(c, &r.Name)
}

// copySegment copies a segment from another member, and reports whether it has succeeded. The parameter next is an
// entry that the segment must cover. The copy transfers a few bytes for each entry, whereas building the segment would
// read the entries themselves. The copy is checked when it is used, like any other file.
func (s *stream) copySegment(ctx context.Context, next replication.EntryID) bool {
	x, list := s.index, s.list()
	d, _ := x.catalog.Snapshot().StreamByID(s.id)
	place := segmentPlace{Stream: s.id, Entry: next, After: lastOf(list).ID}
	call := keySegmentCall.Prepare(place)
	if s.fingerprint != segment.Key {
		call = segmentCall.Prepare(segmentRequest{Place: place, Index: s.fingerprint})
	}
	name, err := x.cfg.Engine.CallMember(ctx, s.id, d.Config, call)
	seg, ok := segment.Parse(name)
	p, hosted := x.cfg.Engine.Progress(s.id)
	if err != nil || !ok || !hosted || !s.owns(seg) || seg.Last.ID > p.Commit() || !x.hasRoomFor(seg) {
		return false
	}
	err = x.cfg.Dir.Write(seg.Name(), true, func(w io.Writer) error {
		for offset := uint64(0); ; offset += pieceBytes {
			piece, err := x.cfg.Engine.CallMember(ctx, s.id, d.Config, fileCall.Prepare(fileRequest{Offset: offset, Name: name}))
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

func (x *Index) serveKeySegment(ctx context.Context, place segmentPlace) (string, error) {
	return x.serveSegment(ctx, segmentRequest{Place: place, Index: segment.Key})
}

// serveSegment answers segmentCall. It checks the segment first, because otherwise the caller would copy a bad
// segment again and again.
func (x *Index) serveSegment(ctx context.Context, req segmentRequest) (string, error) {
	s, entry, after := x.stream(req.Place.Stream, req.Index), req.Place.Entry, req.Place.After
	if s == nil {
		return "", errNoSegment
	}
	list := s.list()
	i := slices.IndexFunc(list, func(seg segment.Segment) bool { return span{seg.First(), seg.Last.ID}.has(entry) })
	if i < 0 || list[i].Blind || after != 0 && list[i].After.ID != after {
		return "", errNoSegment
	}
	return list[i].Name(), s.verify(ctx, list[len(list)-1])
}

// serveFile answers fileCall.
func (x *Index) serveFile(_ context.Context, req fileRequest) ([]byte, error) {
	seg, ok := segment.Parse(req.Name)
	s := x.stream(seg.Stream, seg.Index)
	if !ok || s == nil {
		return nil, errNoSegment
	}
	piece, err := segment.ReadPiece(x.cfg.Dir, seg, req.Offset, pieceBytes)
	s.discardDamaged(err)
	return piece, err
}
