package builtins

import (
	"math/big"
	"net/netip"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

func inet1(f func(netip.Prefix) netip.Prefix) Fn1 {
	return func(_ *Call, v Value) (Value, error) { return datum.Inet(f(v.Inet())), nil }
}

func inetTest(f func(a, b netip.Prefix) bool) Fn2 {
	return bool2(func(a, b Value) bool { return f(a.Inet(), b.Inet()) })
}

// inetText prints an address as a value of type t: cidr shows the mask even of a single host.
func inetText(t OID) Fn1 {
	return func(c *Call, v Value) (Value, error) { return datum.String(c.Codec.Text(t, v)), nil }
}

func inetHost(_ *Call, v Value) (Value, error) {
	return datum.Bytes(datum.AppendAddress(nil, v.Inet().Addr())), nil
}

func inetFamily(v Value) int64 {
	if v.Inet().Addr().Is4() {
		return 4
	}
	return 6
}

// setMaskLength implements set_masklen. A length of -1 means the length of the whole address.
func setMaskLength(c *Call, v, length Value) (Value, error) {
	address, bits := v.Inet().Addr(), int(length.Int())
	if bits == -1 {
		bits = address.BitLen()
	}
	p := netip.PrefixFrom(address, bits)
	if !p.IsValid() {
		return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "invalid mask length: %d", bits)
	}
	if c.Result == datum.CIDROID {
		p = p.Masked()
	}
	return datum.Inet(p), nil
}

// mapAddress replaces each byte of an address. f also gets the bits of that byte that belong to the host.
func mapAddress(p netip.Prefix, f func(b, host byte) byte) netip.Prefix {
	bytes := p.Addr().AsSlice()
	for i, b := range bytes {
		bytes[i] = f(b, 0xff>>max(p.Bits()-8*i, 0))
	}
	address, _ := netip.AddrFromSlice(bytes)
	return netip.PrefixFrom(address, p.Bits())
}

func broadcast(p netip.Prefix) netip.Prefix {
	return mapAddress(p, func(b, host byte) byte { return b | host })
}

func invertAddress(p netip.Prefix) netip.Prefix {
	return mapAddress(p, func(b, _ byte) byte { return ^b })
}

func hostMask(p netip.Prefix) netip.Prefix {
	return netip.PrefixFrom(mapAddress(p, func(_, host byte) byte { return host }).Addr(), p.Addr().BitLen())
}

func addressNumber(p netip.Prefix) *big.Int { return new(big.Int).SetBytes(p.Addr().AsSlice()) }

func errAddressRange() error {
	return pgerror.Newf(pgerrcode.NumericValueOutOfRange, "result is out of range")
}

// moveAddress makes inet + bigint and inet - bigint.
func moveAddress(op func(result, a, b *big.Int) *big.Int) Fn2 {
	return func(_ *Call, v, by Value) (Value, error) {
		p := v.Inet()
		n := op(new(big.Int), addressNumber(p), big.NewInt(by.Int()))
		if n.Sign() < 0 || n.BitLen() > p.Addr().BitLen() {
			return Value{}, errAddressRange()
		}
		address, _ := netip.AddrFromSlice(n.FillBytes(p.Addr().AsSlice()))
		return datum.Inet(netip.PrefixFrom(address, p.Bits())), nil
	}
}

func addressDistance(_ *Call, a, b Value) (Value, error) {
	if inetFamily(a) != inetFamily(b) {
		return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "cannot subtract inet values of different sizes")
	}
	n := new(big.Int).Sub(addressNumber(a.Inet()), addressNumber(b.Inet()))
	if !n.IsInt64() {
		return Value{}, errAddressRange()
	}
	return datum.Int(n.Int64()), nil
}

func inetFunctions() map[string]any {
	return map[string]any{
		"network_show":      inetText(datum.CIDROID),
		"inet_abbrev":       inetText(datum.InetOID),
		"network_host":      Fn1(inetHost),
		"network_family":    int1(inetFamily),
		"network_masklen":   int1(func(v Value) int64 { return int64(v.Inet().Bits()) }),
		"inet_set_masklen":  Fn2(setMaskLength),
		"cidr_set_masklen":  Fn2(setMaskLength),
		"network_network":   inet1(netip.Prefix.Masked),
		"inet_to_cidr":      inet1(netip.Prefix.Masked),
		"network_broadcast": inet1(broadcast),
		"network_hostmask":  inet1(hostMask),
		"network_netmask":   inet1(func(p netip.Prefix) netip.Prefix { return invertAddress(hostMask(p)) }),
		"inetnot":           inet1(invertAddress),
		"inetpl":            moveAddress((*big.Int).Add),
		"inetmi_int8":       moveAddress((*big.Int).Sub),
		"inetmi":            Fn2(addressDistance),
		"inet_same_family":  bool2(func(a, b Value) bool { return inetFamily(a) == inetFamily(b) }),
		"network_overlap":   inetTest(netip.Prefix.Overlaps),
		"network_sub":       inetTest(func(a, b netip.Prefix) bool { return a.Bits() > b.Bits() && a.Overlaps(b) }),
		"network_subeq":     inetTest(func(a, b netip.Prefix) bool { return a.Bits() >= b.Bits() && a.Overlaps(b) }),
		"network_sup":       inetTest(func(a, b netip.Prefix) bool { return a.Bits() < b.Bits() && a.Overlaps(b) }),
		"network_supeq":     inetTest(func(a, b netip.Prefix) bool { return a.Bits() <= b.Bits() && a.Overlaps(b) }),
	}
}
