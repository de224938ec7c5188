package dispatch

import (
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/codec"
	"github.com/walle-log/walle/replication"
)

// Receipt names one delivery of an entry. Its text is the entry's id, a hyphen, and in hexadecimal
//
//	| token 8 | history 4 | checksum 4 |
//
// The checksum covers the consumer's id too. The checksum is not a secret. Only the token cannot be guessed.
type Receipt struct {
	Entry   replication.EntryID
	token   uint64
	history history
}

// history identifies a period in which a consumer's receipts are valid. A new history begins when the consumer is
// created or restarted, and when its log or its stream is recovered.
type history uint32

func historyOf(log, stream state.Desc) history {
	b := codec.AppendUvarints(nil, log.Consumer.StartID, uint64(log.Config.Recovered), uint64(stream.Config.Recovered))
	return history(crc32.ChecksumIEEE(b))
}

// sealed returns the bytes that follow the hyphen in the receipt's text: token, history and checksum.
func (r Receipt) sealed(consumer replication.StreamID) []byte {
	b := make([]byte, 0, 32)
	for _, n := range [...]uint64{uint64(consumer), uint64(r.Entry), r.token} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	b = binary.BigEndian.AppendUint32(b, uint32(r.history))
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))[16:]
}

// Text returns the receipt as a worker gets it.
func (r Receipt) Text(consumer replication.StreamID) string {
	b := strconv.AppendUint(make([]byte, 0, 56), uint64(r.Entry), 10)
	return string(hex.AppendEncode(append(b, '-'), r.sealed(consumer)))
}

// ParseReceipt is the inverse of Receipt.Text. ok is false for any other text, such as a receipt of another consumer.
func ParseReceipt(consumer replication.StreamID, text string) (r Receipt, ok bool) {
	number, rest, _ := strings.Cut(text, "-")
	id, err := strconv.ParseUint(number, 10, 63)
	if err != nil || len(rest) != 32 {
		return r, false
	}
	b, err := hex.DecodeString(rest)
	if err != nil {
		return r, false
	}
	r = Receipt{replication.EntryID(id), binary.BigEndian.Uint64(b), history(binary.BigEndian.Uint32(b[8:]))}
	return r, string(r.sealed(consumer)) == string(b)
}
