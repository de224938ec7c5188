package bench

import (
	"encoding/binary"
	"fmt"
	"io"
	"time"
)

// frames splits the data from a server into messages, without decoding them. Otherwise a
// load with many small answers would measure its own client.
type frames struct {
	from    io.Reader
	now     func() time.Duration
	buf     []byte
	next    int           // index of the first byte in buf that was not taken yet
	end     int           // end of the data in buf
	arrival time.Duration // when the last data arrived
}

const (
	frameHead = 5 // the kind, and a length that includes its own 4 bytes
	frameMost = 64 << 20
)

func newFrames(from io.Reader, now func() time.Duration) *frames {
	return &frames{from: from, now: now, buf: make([]byte, 128<<10)}
}

// length returns the length of the next frame, including its header. If the header is incomplete, it returns the
// header's length.
func (f *frames) length() int {
	if f.end-f.next < frameHead {
		return frameHead
	}
	return 1 + int(binary.BigEndian.Uint32(f.buf[f.next+1:]))
}

// ready reports whether take can return a frame without waiting.
func (f *frames) ready() bool {
	return f.end-f.next >= frameHead && f.end-f.next >= f.length()
}

// take returns the next frame. Its body is valid until the next call.
func (f *frames) take() (kind byte, body []byte, err error) {
	for !f.ready() {
		if err := f.fill(); err != nil {
			return 0, nil, err
		}
	}
	n := f.length()
	if n < frameHead {
		return 0, nil, fmt.Errorf("the server sent a frame of length %d", n-1)
	}
	frame := f.buf[f.next : f.next+n]
	f.next += n
	return frame[0], frame[frameHead:], nil
}

// fill reads more data and appends them to those in buf.
func (f *frames) fill() error {
	n := f.length()
	if n > frameMost {
		return fmt.Errorf("the server sent a frame of length %d", n-1)
	}
	if f.next > 0 {
		f.end = copy(f.buf, f.buf[f.next:f.end])
		f.next = 0
	}
	if n > len(f.buf) {
		f.buf = append(f.buf, make([]byte, n)...)
	}
	got, err := f.from.Read(f.buf[f.end:])
	f.end += got
	f.arrival = f.now()
	if got > 0 {
		return nil
	}
	return err
}
