package tempfile

import (
	"bytes"
	"strings"
	"testing"
)

// A spool must return what it was given, or an error if the disk has changed it.
func TestSpool(t *testing.T) {
	space := NewSpace(t.TempDir(), func() (int64, error) { return 1 << 30, nil })
	spool := NewSpool(space, -1)
	written := map[Extent][]byte{}
	for i, size := range []int{1, 3 << 20, BlockSize} {
		data := bytes.Repeat([]byte{byte(i + 1)}, size)
		e, err := spool.Write(data)
		if err != nil {
			t.Fatal(err)
		}
		written[e] = data
	}
	for e, want := range written {
		if got, err := spool.Read(e, nil); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes are read wrongly: %v", e.Size, err)
		}
		if _, err := spool.file.file.WriteAt([]byte{0}, e.at); err != nil {
			t.Fatal(err)
		}
		if _, err := spool.Read(e, nil); err == nil || !strings.Contains(err.Error(), "checksum") {
			t.Errorf("damage gives %v", err)
		}
	}
	if err := spool.Close(); err != nil || space.Used() != 0 {
		t.Errorf("%d bytes stay in use: %v", space.Used(), err)
	}
}
