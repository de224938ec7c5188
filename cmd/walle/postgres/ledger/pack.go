package ledger

import (
	"bufio"
	"hash/crc32"
	"io"
	"slices"
)

// Spool holds a backup until it is complete, if it has the space.
type Spool interface {
	Add([]byte)
	Content() (_ io.Reader, ok bool)
}

// packer turns a tar file into entries.
type packer struct {
	allowance int64
	store     func([]byte) error

	bytes int64  // of the entries
	sum   uint32 // of the file
}

func (p *packer) pack(take func(io.Writer) error) error {
	out := bufio.NewWriterSize(p, maxBody)
	if err := take(out); err != nil {
		return err
	}
	return out.Flush()
}

// packWhole stores nothing until take has succeeded within the allowance. A stream is trimmed only at its beginning, so the
// entries of a failed backup would stay for as long as the backups before it. If the spool gives up, take is called again.
func (p *packer) packWhole(spool Spool, take func(io.Writer) error) error {
	var sizes []int
	trial := &packer{allowance: p.allowance, store: func(data []byte) error {
		sizes = append(sizes, len(data))
		spool.Add(data)
		return nil
	}}
	if err := trial.pack(take); err != nil {
		return err
	}
	content, ok := spool.Content()
	if !ok {
		return p.pack(take)
	}
	for _, size := range sizes {
		data := make([]byte, size)
		if _, err := io.ReadFull(content, data); err != nil {
			return err
		}
		if err := p.store(data); err != nil {
			return err
		}
	}
	p.bytes, p.sum = trial.bytes, trial.sum
	return nil
}

func (p *packer) Write(data []byte) (int, error) {
	p.sum = crc32.Update(p.sum, crc32.IEEETable, data)
	for body := range slices.Chunk(data, maxBody) {
		encoded := entry{kind: kindBackup, body: body}.encode()
		p.bytes += int64(len(encoded))
		if p.bytes > p.allowance {
			return 0, ErrNoRoom
		}
		if err := p.store(encoded); err != nil {
			return 0, err
		}
	}
	return len(data), nil
}
