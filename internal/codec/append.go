package codec

import "encoding/binary"

// AppendUvarints appends numbers for Decoder.Uvarint.
func AppendUvarints(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// AppendString appends a text for Decoder.Bytes.
func AppendString(b []byte, text string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}
