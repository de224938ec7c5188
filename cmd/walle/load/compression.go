package load

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// decompressor opens compressed data.
type decompressor func(*bufio.Reader) (io.ReadCloser, error)

const gzipMagic = "\x1f\x8b"

// decompressorOf returns the decompressor for data that begin with head, or nil.
func decompressorOf(head []byte) decompressor {
	switch {
	case bytes.HasPrefix(head, []byte(gzipMagic)):
		return openGzip
	case bytes.HasPrefix(head, []byte("\x28\xb5\x2f\xfd")),
		len(head) >= 4 && head[0]&0xf0 == 0x50 && string(head[1:4]) == "\x2a\x4d\x18": // a skippable frame, as of pzstd
		return openZstd
	}
	return nil
}

func openZstd(from *bufio.Reader) (io.ReadCloser, error) {
	decoder, err := zstd.NewReader(from, zstd.WithDecoderMaxWindow(2<<30)) // that of zstd --long=31
	if err != nil {
		return nil, err
	}
	return explained{decoder.IOReadCloser()}, nil
}

func openGzip(from *bufio.Reader) (io.ReadCloser, error) {
	member, err := gzip.NewReader(from)
	if err != nil {
		return nil, errCompressed(err)
	}
	member.Multistream(false)
	return explained{gzipMembers{member, from}}, nil
}

// gzipMembers reads concatenated gzip files. Like gzip -d, and unlike gzip.Reader, it accepts the zero bytes with
// which tapes and block devices pad the last one.
type gzipMembers struct {
	*gzip.Reader
	from *bufio.Reader
}

func (g gzipMembers) Read(p []byte) (int, error) {
	for {
		n, err := g.Reader.Read(p)
		if n > 0 && err == io.EOF {
			return n, nil
		}
		if err != io.EOF {
			return n, err
		}
		if next, _ := g.from.Peek(len(gzipMagic)); string(next) != gzipMagic {
			return 0, skipPadding(g.from)
		}
		if err := g.Reset(g.from); err != nil {
			return 0, err
		}
		g.Multistream(false)
	}
}

// skipPadding returns io.EOF if only zero bytes are left.
func skipPadding(from *bufio.Reader) error {
	for {
		b, err := from.ReadByte()
		if err != nil {
			return err
		}
		if b != 0 {
			return errors.New("other bytes follow their end")
		}
	}
}

// explained says what the errors of a decompressor mean.
type explained struct{ io.ReadCloser }

func (e explained) Read(p []byte) (int, error) {
	n, err := e.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		err = errCompressed(err)
	}
	return n, err
}

func errCompressed(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the compressed data are cut off")
	}
	return fmt.Errorf("the compressed data are damaged: %w", err)
}

// checkedFirst returns a decompressor that verifies all checksums before it returns any text. It is for input that
// can be read only once, and keeps that in a temporary file.
func checkedFirst(open decompressor) decompressor {
	return func(from *bufio.Reader) (_ io.ReadCloser, err error) {
		file, err := os.CreateTemp("", "walle-load-")
		if err != nil {
			return nil, err
		}
		defer func() {
			if err != nil {
				file.Close()
			}
		}()
		if err := os.Remove(file.Name()); err != nil {
			return nil, err
		}
		size, err := io.Copy(file, from)
		if err != nil {
			return nil, err
		}
		reopen := func() (io.ReadCloser, error) {
			return open(bufio.NewReaderSize(io.NewSectionReader(file, 0, size), readSize))
		}
		text, err := reopen()
		if err != nil {
			return nil, err
		}
		_, err = io.Copy(io.Discard, text)
		text.Close()
		if err != nil {
			return nil, err
		}
		if text, err = reopen(); err != nil {
			return nil, err
		}
		return withFile{text, file}, nil
	}
}

// withFile closes a file together with its reader.
type withFile struct {
	io.ReadCloser
	file *os.File
}

func (w withFile) Close() error { return errors.Join(w.ReadCloser.Close(), w.file.Close()) }
