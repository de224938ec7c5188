package codec

import "encoding/binary"

// AppendUvarints appends numbers in the form that Decoder.Uvarint reads.
func AppendUvarints(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// AppendString appends a text in the form that Decoder.Bytes reads.
func AppendString(b []byte, text string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}
