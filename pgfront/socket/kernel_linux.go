package socket

import "golang.org/x/sys/unix"

func capUnsent(fd uintptr, bytes int) {
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) // a sandbox may lack this option
}

func kernelBytes(fd uintptr) int64 {
	in, _ := unix.IoctlGetUint32(int(fd), unix.SIOCINQ) // 0 after an error
	out, _ := unix.IoctlGetUint32(int(fd), unix.SIOCOUTQ)
	return int64(in) + int64(out)
}
