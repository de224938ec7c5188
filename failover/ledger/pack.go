package ledger

import (
	"bufio"
	"hash/crc32"
	"io"
	"slices"
)

// packer turns a tar file into entries.
type packer struct {
	allowance int64
	store     func([]byte) error

	entries int64
	bytes   int64  // the size of the entries
	sum     uint32 // the checksum of the tar file
}

func (p *packer) pack(take func(io.Writer) error) error {
	out := bufio.NewWriterSize(p, maxBody)
	if err := take(out); err != nil {
		return err
	}
	return out.Flush()
}

func (p *packer) Write(data []byte) (int, error) {
	p.sum = crc32.Update(p.sum, crc32.IEEETable, data)
	for body := range slices.Chunk(data, maxBody) {
		encoded := entry{kind: kindBackup, body: body}.encode()
		p.entries++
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
