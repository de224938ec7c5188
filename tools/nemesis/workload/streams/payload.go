package streams

import (
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/walle-log/walle/tools/nemesis/history"
)

// sumSize is the length of the checksum at the end of a payload.
const sumSize = 16

// newPayload makes a unique payload with this name, of any size up to some kilobytes. It ends
// with a checksum of the rest.
func newPayload(name string, r *rand.Rand) []byte {
	size := r.IntN(200)
	if r.IntN(100) == 0 {
		size = r.IntN(1 << 14)
	}
	return sizedPayload(name, size, r)
}

// sizedPayload makes a payload with the given number of random bytes between its name and its checksum.
func sizedPayload(name string, size int, r *rand.Rand) []byte {
	p := append([]byte(name), ' ')
	for range size {
		p = append(p, byte(r.Uint32()))
	}
	return fmt.Appendf(p, "%0*x", sumSize, history.Digest(p))
}

// checkPayload returns an error if the payload has changed.
func checkPayload(p []byte) error {
	if len(p) < sumSize {
		return errors.New("it is too short")
	}
	body, sum := p[:len(p)-sumSize], string(p[len(p)-sumSize:])
	if want, err := strconv.ParseUint(sum, 16, 64); err != nil || want != history.Digest(body) {
		return fmt.Errorf("its sum is %s, not %x: %s", sum, history.Digest(body), hex.EncodeToString(p[:min(len(p), 64)]))
	}
	return nil
}
