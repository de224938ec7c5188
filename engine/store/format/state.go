package format

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/internal/codec"
	"github.com/walle-log/walle/replication"
)

const (
	stateVersion = 1
	sealSize     = 8
)

var (
	errLost     = errors.New("it was lost with a damaged block of the database")
	errShort    = errors.New("value ends too early")
	errTrailing = errors.New("value goes on after its end")
	errSeal     = errors.New("value does not match its checksum")
)

// AppendState appends the value of a stream's state.
func AppendState(b []byte, stream replication.StreamID, st *replication.State) []byte {
	start := len(b)
	b = slices.Grow(b, 160+len(st.Holder)+8*len(st.Config.Members)+16*len(st.History)+16*len(st.Alone)+40*len(st.Gaps)+len(st.Reigns))
	b = append(b, stateVersion)
	b = appendWord(b, st.Config.Number)
	b = appendCount(b, len(st.Config.Members))
	for _, m := range st.Config.Members {
		b = appendWord(b, m)
	}
	b = appendWord(b, st.Promised)
	b = appendWord(b, st.Claim.Node)
	b = appendWord(b, st.Claim.Nonce)
	b = appendCount(b, len(st.Holder))
	b = append(b, st.Holder...)
	b = appendWord(b, st.Lease)
	b = appendWord(b, st.Wait)
	b = appendFlag(b, st.Released)
	b = appendHistory(b, st.History)
	b = appendWord(b, st.First)
	b = appendWord(b, st.Base.ID)
	b = appendWord(b, st.Base.Chain)
	b = appendWord(b, st.BaseAt)
	b = appendCount(b, len(st.Gaps))
	for _, g := range st.Gaps {
		b = appendWord(b, g.Lo)
		b = appendWord(b, g.Hi)
		b = appendWord(b, g.LoChain)
		b = appendWord(b, g.HiChain)
		b = appendWord(b, g.HiAt)
	}
	// The remaining fields are optional: the first releases do not know them, and store nothing here.
	hasAlone := st.Alone != nil || st.Reigns != ""
	hasFlag := st.Frozen || hasAlone
	if st.Config.Old != nil || st.Config.Recovered > 0 || hasFlag {
		b = appendCount(b, len(st.Config.Old))
		for _, m := range st.Config.Old {
			b = appendWord(b, m)
		}
	}
	if st.Config.Recovered > 0 || hasFlag {
		b = appendWord(b, st.Config.Recovered)
	}
	if hasFlag {
		b = appendFlag(b, st.Frozen)
	}
	if hasAlone {
		b = appendHistory(b, st.Alone)
	}
	if st.Reigns != "" {
		b = appendCount(b, len(st.Reigns))
		b = append(b, st.Reigns...)
	}
	return binary.LittleEndian.AppendUint64(b, sealOf(stream, b[start:]))
}

func appendHistory(b []byte, h replication.History) []byte {
	b = appendCount(b, len(h))
	for _, s := range h {
		b = appendWord(b, s.Term)
		b = appendWord(b, s.Start)
	}
	return b
}

func decodeHistory(f *codec.Decoder) replication.History {
	return list(f, 16, func(f *codec.Decoder) replication.Segment {
		return replication.Segment{Term: word[replication.Term](f), Start: word[replication.EntryID](f)}
	})
}

// DecodeState is the inverse of AppendState. The result does not point into value.
func DecodeState(stream replication.StreamID, value []byte) (st replication.State, err error) {
	body, err := checkSeal(stream, value, stateVersion)
	if err != nil {
		return st, err
	}
	f := codec.NewDecoder(body)
	st.Config.Number = word[replication.ConfigNumber](&f)
	st.Config.Members = list(&f, 8, word[replication.NodeID])
	st.Promised = word[replication.Term](&f)
	st.Claim.Node = word[replication.NodeID](&f)
	st.Claim.Nonce = word[uint64](&f)
	st.Holder = replication.Holder(f.Next(decodeCount(&f, 1)))
	st.Lease = word[time.Duration](&f)
	st.Wait = word[time.Duration](&f)
	st.Released = decodeFlag(&f)
	st.History = decodeHistory(&f)
	st.First = word[replication.EntryID](&f)
	st.Base.ID = word[replication.EntryID](&f)
	st.Base.Chain = word[replication.Chain](&f)
	st.BaseAt = word[int64](&f)
	st.Gaps = list(&f, 40, func(f *codec.Decoder) replication.Gap {
		return replication.Gap{
			Lo: word[replication.EntryID](f), Hi: word[replication.EntryID](f),
			LoChain: word[replication.Chain](f), HiChain: word[replication.Chain](f),
			HiAt: word[int64](f),
		}
	})
	if f.More() {
		decodeLater(&f, &st)
	}
	if f.Err() != nil {
		return replication.State{}, f.Err()
	}
	return st, nil
}

// decodeLater decodes the optional fields, which the first releases do not know. Such a field is stored only if it,
// or a later field, is not zero.
func decodeLater(f *codec.Decoder, st *replication.State) {
	c := &st.Config
	c.Old = list(f, 8, word[replication.NodeID])
	there := c.Old != nil
	if f.More() {
		c.Recovered = word[replication.ConfigNumber](f)
		there = c.Recovered > 0
	}
	if f.More() {
		st.Frozen = decodeFlag(f)
		there = st.Frozen
	}
	if f.More() {
		st.Alone = decodeHistory(f)
		there = st.Alone != nil
	}
	if f.More() {
		st.Reigns = replication.Reigns(f.Next(decodeCount(f, 1)))
		there = st.Reigns != ""
	}
	if f.Err() == nil && (!there || f.More()) {
		f.Fail(errTrailing)
	}
}

// appendSeal appends a checksum of the value's bytes and of its stream, so that a value
// under the wrong key is detected, too.
func appendSeal(b []byte, stream replication.StreamID) []byte {
	return binary.LittleEndian.AppendUint64(b, sealOf(stream, b))
}

func sealOf(stream replication.StreamID, b []byte) uint64 {
	var d xxhash.Digest
	d.ResetWithSeed(uint64(stream))
	d.Write(b) // never fails
	return d.Sum64()
}

// checkSeal verifies a value's checksum and version, and returns the bytes between them.
func checkSeal(stream replication.StreamID, value []byte, version byte) ([]byte, error) {
	if len(value) == 0 {
		return nil, errLost
	}
	if len(value) < 1+sealSize {
		return nil, errShort
	}
	body := value[:len(value)-sealSize]
	if sealOf(stream, body) != binary.LittleEndian.Uint64(value[len(body):]) {
		return nil, errSeal
	}
	if body[0] != version {
		return nil, fmt.Errorf("value has version %d, not %d", body[0], version)
	}
	return body[1:], nil
}

func appendWord[T ~uint64 | ~int64](b []byte, v T) []byte {
	return binary.LittleEndian.AppendUint64(b, uint64(v))
}

func appendCount(b []byte, n int) []byte { return binary.LittleEndian.AppendUint32(b, uint32(n)) }

// decodeCount reads the count of elements that have at least size bytes each. A count
// that the rest of the value cannot hold is an error, before any memory is allocated for
// it.
func decodeCount(f *codec.Decoder, size int) int {
	b := f.Next(4)
	if b == nil {
		return 0
	}
	n := binary.LittleEndian.Uint32(b)
	if uint64(n)*uint64(size) > uint64(len(f.Rest())) {
		f.Fail(errShort)
		return 0
	}
	return int(n)
}

func appendFlag(b []byte, set bool) []byte {
	if set {
		return append(b, 1)
	}
	return append(b, 0)
}

// decodeFlag reads a byte that is 0 or 1.
func decodeFlag(f *codec.Decoder) bool {
	b := f.Byte()
	if b > 1 {
		f.Fail(fmt.Errorf("flag is %d", b))
	}
	return b == 1
}

// word returns the next eight bytes.
func word[T ~uint64 | ~int64](f *codec.Decoder) T { return T(f.Fixed64()) }

// list returns the next list of elements that have size bytes each; nil if it is empty.
func list[T any](f *codec.Decoder, size int, element func(*codec.Decoder) T) []T {
	n := decodeCount(f, size)
	if n == 0 {
		return nil
	}
	out := make([]T, n)
	for i := range out {
		out[i] = element(f)
	}
	return out
}
