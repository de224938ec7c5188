package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"testing"
	"testing/iotest"

	"github.com/walle-log/walle/tools/fuzztest"
)

func frame(kind byte, body []byte) []byte {
	out := binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(body)+4))
	return append(out, body...)
}

// readAny reads a message, also a long one.
func readAny(r *Reader) (kind byte, body []byte, err error) {
	kind, body, err = r.Message()
	if errors.As(err, new(*LongError)) {
		body, err = r.Long(func(int) error { return nil })
	}
	return kind, body, err
}

// TestLongMessages says that a long message costs nothing before there is room for it, that the
// room is asked for step by step, and that what is refused can be skipped.
func TestLongMessages(t *testing.T) {
	const size = 10 * growth
	for refused := range 5 {
		r := NewReader(bytes.NewReader(append(frame('Q', make([]byte, size)), frame('S', nil)...)))
		r.Admit()
		var long *LongError
		if _, _, err := r.Message(); !errors.As(err, &long) || long.Length != size {
			t.Fatalf("read %v", err)
		}
		var asked []int
		_, err := r.Long(func(bytes int) error {
			if asked = append(asked, bytes); len(asked) == refused {
				return io.ErrShortBuffer
			}
			return nil
		})
		if refused > 0 && err != io.ErrShortBuffer || refused == 0 && err != nil || asked[0] > growth {
			t.Fatalf("refused %d: asked for %v, %v", refused, asked, err)
		}
		if err := r.Skip(); err != nil {
			t.Fatal(err)
		}
		if kind, _, err := r.Message(); kind != 'S' || err != nil {
			t.Fatalf("refused %d: then %c, %v", refused, kind, err)
		}
	}
}

// TestReaderMessages says that messages come out as they went in, whatever the
// pieces that they arrive in.
func TestReaderMessages(t *testing.T) {
	var in []byte
	var bodies [][]byte
	for _, n := range []int{0, 1, 5, 1000, bufferSize - 5, bufferSize - 4, bufferSize, 3 * growth, 7} {
		b := bytes.Repeat([]byte{byte(n)}, n)
		bodies = append(bodies, b)
		in = append(in, frame('Q', b)...)
	}
	for name, src := range map[string]io.Reader{
		"whole": bytes.NewReader(in), "halves": iotest.HalfReader(bytes.NewReader(in)), "bytes": iotest.OneByteReader(bytes.NewReader(in)),
	} {
		r := NewReader(src)
		r.Admit()
		for i, want := range bodies {
			kind, got, err := readAny(r)
			if err != nil || kind != 'Q' || !bytes.Equal(got, want) {
				t.Fatalf("%s: message %d: %c, %d bytes, %v; want %d bytes", name, i, kind, len(got), err, len(want))
			}
		}
		if _, _, err := r.Message(); err != io.EOF {
			t.Fatalf("%s: after the last message: %v", name, err)
		}
	}
}

// TestReaderReady says that a message is ready once it is there as a whole, and that there is no wait for it then.
func TestReaderReady(t *testing.T) {
	in := append(frame('B', []byte("body")), frame('S', nil)...)
	client, server := io.Pipe()
	r := NewReader(client)
	ready := 0
	for i := range in {
		go server.Write(in[i : i+1])
		if err := r.Fill(); err != nil {
			t.Fatal(err)
		}
		if !r.Ready() {
			continue
		}
		if kind, _, err := r.Message(); err != nil || i != 8 && i != 13 {
			t.Fatalf("after %d bytes: %c, %v", i+1, kind, err)
		}
		ready++
	}
	if ready != 2 || r.Ready() {
		t.Fatalf("%d messages were ready, and another one %v", ready, r.Ready())
	}
}

// TestReaderLengths says that impossible lengths are refused before the body is
// waited for.
func TestReaderLengths(t *testing.T) {
	for _, n := range []uint32{0, 3, 1 << 31, 1<<32 - 1, StartupMax + 5} {
		r := NewReader(bytes.NewReader(binary.BigEndian.AppendUint32([]byte{'Q'}, n)))
		if _, _, err := r.Message(); !errors.Is(err, ErrLength) {
			t.Errorf("length %d: %v", n, err)
		}
	}
	r := NewReader(bytes.NewReader(frame('Q', make([]byte, 100))[:50]))
	if _, _, err := r.Message(); err != io.ErrUnexpectedEOF {
		t.Errorf("half a message: %v", err)
	}
}

// FuzzReader says that no input makes the reader panic or hand out more than it
// was given.
func FuzzReader(tf *testing.F) {
	f := fuzztest.Varied(tf)
	f.Add([]byte("Q\x00\x00\x00\x08abcd"))
	f.Add([]byte("Q\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, in []byte) {
		r := NewReader(bytes.NewReader(in))
		r.Admit()
		total := 0
		for {
			_, body, err := readAny(r)
			if err != nil {
				break
			}
			total += len(body) + 5
		}
		if total > len(in) {
			t.Fatalf("%d bytes out of %d", total, len(in))
		}
	})
}
