package rpc

import (
	"context"
	"errors"
	"reflect"
	"testing"
)

type (
	sumRequest struct {
		Stream, After uint64
		WaitMS        int64
	}
	sumAnswer struct{ First, Commit uint64 }
)

var sumCall = Declare[sumRequest, sumAnswer]("test/sum", Fixed, Fixed)

func serveSum(_ context.Context, r sumRequest) sumAnswer {
	return sumAnswer{First: r.Stream, Commit: r.After + uint64(r.WaitMS)}
}

func loopback(mux *Mux) PeersFunc[int] {
	return func(ctx context.Context, _ int, method string, request []byte) ([]byte, error) {
		return mux.Serve(ctx, method, request)
	}
}

// A caller must be able to tell a node that is starting from one that will never answer the call.
func TestMux(t *testing.T) {
	var mux Mux
	if _, err := sumCall.Call(t.Context(), loopback(&mux), 1, sumRequest{}); !errors.Is(err, ErrStarting) {
		t.Errorf("a method without a handler: %v", err)
	}
	sumCall.Handle(&mux, Infallible(serveSum))
	if got, err := sumCall.Call(t.Context(), loopback(&mux), 1, sumRequest{7, 8, 9}); err != nil || got != (sumAnswer{7, 17}) {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := mux.Serve(t.Context(), "test/later", nil); !errors.Is(err, ErrUnsupported) {
		t.Errorf("an unknown method: %v", err)
	}
	for _, size := range []int{0, 23, 25} {
		if _, err := mux.Serve(t.Context(), "test/sum", make([]byte, size)); !errors.Is(err, ErrUnsupported) {
			t.Errorf("a request of %d bytes: %v", size, err)
		}
	}
}

// Callers that ignore the error rely on a zero answer, so an answer of another size must not be decoded in part.
func TestMalformedAnswer(t *testing.T) {
	for _, answer := range []string{"", "12345678", "1234567812345678+"} {
		peers := PeersFunc[int](func(context.Context, int, string, []byte) ([]byte, error) { return []byte(answer), nil })
		if got, err := sumCall.Call(t.Context(), peers, 1, sumRequest{}); err == nil || got != (sumAnswer{}) {
			t.Errorf("the answer %q gives %+v, %v", answer, got, err)
		}
	}
}

// Two methods of one name would take each other's calls.
func TestNameIsTaken(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("a name can be declared twice")
		}
	}()
	Declare[None, None]("test/sum", Empty, Empty)
}

type mixed struct {
	Word   int64
	Flag   bool
	Small  uint16
	Little uint64
	Varint uint64
	Items  [][]byte
}

func codeMixed(c *Coder, m *mixed) {
	Word(c, &m.Word)
	Flag(c, &m.Flag)
	Fixed(c, &m.Small)
	LittleEndian(c, &m.Little)
	Uvarint(c, &m.Varint)
	List(Sized)(c, &m.Items)
}

// A message must be read as it was written, and must be refused if it is cut within a field.
func TestFormats(t *testing.T) {
	const head = "\xff\xff\xff\xff\xff\xff\xff\xfe" + "\x00\x00\x00\x00\x00\x00\x00\x01" + "\x01\x02" +
		"\x01\x02\x00\x00\x00\x00\x00\x00" + "\xac\x02"
	const message = head + "\x00\x00\x00\x02ab"
	format, want := Format[mixed](codeMixed), mixed{-2, true, 0x0102, 0x0201, 300, [][]byte{[]byte("ab")}}
	if got, err := format.encode(want); err != nil || string(got) != message {
		t.Errorf("encoded as %q, %v", got, err)
	}
	if got, err := format.decode([]byte(message)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded as %+v, %v", got, err)
	}
	for n := range len(message) {
		if _, err := format.decode([]byte(message[:n])); (err == nil) != (n == len(head)) {
			t.Errorf("%d bytes give the error %v", n, err)
		}
	}
	if _, err := Format[int](Fixed[int]).encode(1); err == nil {
		t.Error("an int, which has no fixed size, is encoded")
	}
}

// A message may share the memory of its first field, so a later field must not overwrite what follows that memory.
func TestBytesAreNotOverwritten(t *testing.T) {
	memory := []byte("abcd")
	twice := Format[[]byte](func(c *Coder, b *[]byte) { Bytes(c, b); Bytes(c, b) })
	if got, _ := twice.encode(memory[:2]); string(got) != "abab" || string(memory) != "abcd" {
		t.Errorf("the message is %q, and the memory %q", got, memory)
	}
}

// BenchmarkCall measures both ends of a small call, without a network.
func BenchmarkCall(b *testing.B) {
	var mux Mux
	sumCall.Handle(&mux, Infallible(serveSum))
	peers := loopback(&mux)
	for b.Loop() {
		if _, err := sumCall.Call(b.Context(), peers, 1, sumRequest{7, 8, 9}); err != nil {
			b.Fatal(err)
		}
	}
}
