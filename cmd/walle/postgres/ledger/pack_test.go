package ledger

import (
	"bytes"
	"crypto/rand"
	"errors"
	"hash/crc32"
	"io"
	"testing"

	"github.com/walle-log/walle/client"
)

type memorySpool struct {
	bytes.Buffer
	full bool
}

func (s *memorySpool) Add(data []byte)            { s.Write(data) }
func (s *memorySpool) Content() (io.Reader, bool) { return s, !s.full }

// A backup that fails, or exceeds its allowance as it is stored, must store nothing. The database must be read only once
// if the spool has room.
func TestPackWhole(t *testing.T) {
	text, noise := bytes.Repeat([]byte("row"), 1<<20), make([]byte, 2<<20)
	_, _ = rand.Read(noise)
	damage := errors.New("a page is damaged")
	for name, c := range map[string]struct {
		file, stored []byte
		full         bool
		fails, want  error
		reads        int
	}{
		"spooled":      {file: text, stored: text, reads: 1},
		"a full spool": {file: text, stored: text, full: true, reads: 2},
		"too large":    {file: noise, want: ErrNoRoom, reads: 1},
		"damaged":      {file: text, fails: damage, want: damage, reads: 1},
	} {
		var stored []byte
		p := &packer{allowance: 1 << 20, store: func(data []byte) error {
			e, err := decode("", client.Entry{Data: data})
			stored = append(stored, e.body...)
			return err
		}}
		reads := 0
		err := p.packWhole(&memorySpool{full: c.full}, func(out io.Writer) error {
			reads++
			_, err := out.Write(c.file)
			return errors.Join(err, c.fails)
		})
		if !errors.Is(err, c.want) || reads != c.reads || !bytes.Equal(stored, c.stored) || p.sum != crc32.ChecksumIEEE(stored) {
			t.Errorf("%s: %d reads have stored %d bytes with the sum %x: %v", name, reads, len(stored), p.sum, err)
		}
	}
}
