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

// decompressorOf returns the decompressor for data that begin with head, or nil.
func decompressorOf(head []byte) decompressor {
	switch {
	case bytes.HasPrefix(head, []byte("\x1f\x8b")):
		return openGzip
	case bytes.HasPrefix(head, []byte("\x28\xb5\x2f\xfd")),
		len(head) >= 4 && head[0]&0xf0 == 0x50 && string(head[1:4]) == "\x2a\x4d\x18": // a skippable frame, as of pzstd
		return openZstd
	}
	return nil
}

func openZstd(from *bufio.Reader) (io.ReadCloser, error) {
	decoder, err := zstd.NewReader(from, zstd.WithDecoderMaxWindow(2<<30)) // the window of zstd --long=31
	if err != nil {
		return nil, err
	}
	return explained{decoder.IOReadCloser()}, nil
}

func openGzip(from *bufio.Reader) (io.ReadCloser, error) {
	decoder, err := gzip.NewReader(from)
	if err != nil {
		return nil, errCompressed(err)
	}
	return explained{decoder}, nil
}

// explained wraps a decompressor, and rewrites its errors in plain words.
type explained struct{ io.ReadCloser }

func (e explained) Read(p []byte) (int, error) {
	n, err := e.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		err = errCompressed(err)
	}
	return n, err
}

func errCompressed(err error) error {
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the compressed data are cut off")
	case errors.Is(err, gzip.ErrHeader):
		return errors.New("the compressed data are damaged, or other bytes follow them. If that is padding, " +
			"decompress the file first: gzip -dc")
	}
	return fmt.Errorf("the compressed data are damaged: %w", err)
}

// checkedFirst returns a decompressor that verifies all checksums before it returns any text. It is for input that can
// be read only once, and keeps that input in a temporary file.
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
