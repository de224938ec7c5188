package datum

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// A value of type inet or cidr is stored as a string whose byte order is PostgreSQL's order for these types. So
// sorting, hashing and indexes need no special case for it:
//
//	size of an address, 4 or 16 | the address without its host bits | length of the mask | the address

// IsNetwork reports whether t is inet or cidr.
func IsNetwork(t OID) bool { return t == InetOID || t == CIDROID }

// Inet makes a value of type inet. If p has no host bits, it is also one of type cidr.
func Inet(p netip.Prefix) Value {
	address := p.Addr().AsSlice()
	return Bytes(slices.Concat([]byte{byte(len(address))}, p.Masked().Addr().AsSlice(), []byte{byte(p.Bits())}, address))
}

// Inet returns a value of type inet or cidr.
func (v Value) Inet() netip.Prefix {
	b := v.Bytes()
	address, _ := netip.AddrFromSlice(b[2+b[0]:])
	return netip.PrefixFrom(address, int(b[1+b[0]]))
}

// AppendAddress prints an address as PostgreSQL does.
func AppendAddress(buf []byte, a netip.Addr) []byte {
	if b := a.As16(); [12]byte(b[:]) == [12]byte{} && b[12]|b[13] != 0 { // an IPv4-compatible address
		buf, a = append(buf, "::"...), netip.AddrFrom4([4]byte(b[12:]))
	}
	return a.AppendTo(buf)
}

func appendInet(buf []byte, t OID, p netip.Prefix) []byte {
	buf = AppendAddress(buf, p.Addr())
	if t == InetOID && p.IsSingleIP() {
		return buf
	}
	return strconv.AppendInt(append(buf, '/'), int64(p.Bits()), 10)
}

// parseInet reads address[/bits]. An IPv4 network with a mask may leave out its last bytes, as in 10/8.
func parseInet(t OID, s string) (Value, error) {
	text, mask, hasMask := strings.Cut(s, "/")
	address, written := parseAddress(text)
	bits := address.BitLen()
	if hasMask {
		n, err := strconv.ParseUint(mask, 10, 8)
		if err != nil {
			return Null, invalidSyntax(TypeName(t), s)
		}
		bits = int(n)
	}
	p, isShort := netip.PrefixFrom(address, bits), written < bits/8
	switch {
	case !p.IsValid(), isShort && t == InetOID:
		return Null, invalidSyntax(TypeName(t), s)
	case isShort && !hasMask:
		return Null, pgerror.Unsupported("a network whose mask follows from its class").WithHint("Write the mask, as in 10/8.")
	case t == CIDROID && p != p.Masked():
		return Null, pgerror.Newf(pgerrcode.InvalidTextRepresentation, "invalid cidr value: \"%s\"", s).
			WithDetail("Value has bits set to right of mask.")
	}
	return Inet(p), nil
}

// parseAddress returns an address, and how many of its bytes the text spells out. For a malformed text, it returns an
// invalid address.
func parseAddress(text string) (_ netip.Addr, written int) {
	if strings.Contains(text, ":") && !strings.Contains(text, "%") {
		address, _ := netip.ParseAddr(text)
		return address, 16
	}
	var b [4]byte
	for part := range strings.SplitSeq(strings.TrimSuffix(text, "."), ".") {
		n, err := strconv.ParseUint(part, 10, 8)
		if err != nil || written == len(b) {
			return netip.Addr{}, 0
		}
		b[written] = byte(n)
		written++
	}
	return netip.AddrFrom4(b), written
}

// appendInetBinary writes
//
//	family | length of the mask | 1 for cidr, else 0 | size of the address | address
func appendInetBinary(buf []byte, t OID, p netip.Prefix) []byte {
	address, isCIDR := p.Addr().AsSlice(), byte(0)
	if t == CIDROID {
		isCIDR = 1
	}
	return append(append(buf, familyOf(p.Addr()), byte(p.Bits()), isCIDR, byte(len(address))), address...)
}

func parseInetBinary(t OID, data []byte) (Value, error) {
	if len(data) < 4 {
		return Null, insufficientData()
	}
	address, _ := netip.AddrFromSlice(data[4:])
	p := netip.PrefixFrom(address, int(data[1]))
	wellFormed := p.IsValid() && data[0] == familyOf(address) && int(data[3]) == len(data[4:])
	if !wellFormed || (t == CIDROID && p != p.Masked()) {
		return Null, badBinary(TypeName(t))
	}
	return Inet(p), nil
}

// familyOf returns the protocol's number for IPv4 or IPv6.
func familyOf(a netip.Addr) byte {
	if a.Is4() {
		return 2
	}
	return 3
}
