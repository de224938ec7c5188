package network

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Network is a switch inside this process. Every node, and the clients, have a network namespace with one TUN device,
// and forward moves the packets between them. So it needs nothing from the kernel except /dev/net/tun, and a rule can
// do anything to a packet.
type Network struct {
	hosts    []host // host 0 is the clients
	distance Distance

	mu     sync.RWMutex // guards what follows
	place  []int        // each host's place in the network of peers: see PeerIP
	rules  []*Rule
	random func() float64

	readers sync.WaitGroup
}

// A host is one end of the network.
type host struct {
	namespace *os.File
	device    *os.File
}

const (
	// mtu is large because this process copies each packet.
	mtu = 9000
	// farMTU is the MTU of the internet. It is used when nodes are far apart, where the cost of a lost packet matters.
	farMTU = 1500
	// onTheWay is how many packets may travel at a time from one host.
	onTheWay = 1 << 16
)

// Open makes a network of n nodes. It needs root.
func Open(n int, d Distance) (*Network, error) {
	w := &Network{random: rand.Float64, distance: d}
	size := mtu
	if d != nil {
		size = farMTU
	}
	for i := range n + 1 {
		h, err := newHost(i, size)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("network of host %d: %w", i, err), w.Close())
		}
		w.hosts, w.place = append(w.hosts, h), append(w.place, i)
	}
	for i := range w.hosts {
		w.readers.Go(func() { w.forward(i) })
	}
	return w, nil
}

// newHost makes a namespace with a device that has the addresses of a host.
func newHost(number, mtu int) (host, error) {
	ns, err := newNamespace()
	if err != nil {
		return host{}, err
	}
	h := host{namespace: ns}
	err = h.within(func() error {
		if h.device, err = openTUN("walle0"); err != nil {
			return err
		}
		return ip("link set lo up",
			"addr add "+HostIP(number)+"/24 dev walle0",
			"addr add "+PeerIP(number)+"/24 dev walle0",
			fmt.Sprintf("link set walle0 mtu %d txqueuelen 10000 up", mtu))
	})
	if err != nil {
		return host{}, errors.Join(err, h.close())
	}
	return h, nil
}

// ip configures the network of the calling thread.
func ip(commands ...string) error {
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %q: %w: %s", commands, err, out)
	}
	return nil
}

// Places returns the place of each host in the network of peers.
func (w *Network) Places() []int {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return slices.Clone(w.place)
}

// Move gives a host another place, and so another PeerIP. Packets for the old address are lost until another host gets
// it.
func (w *Network) Move(host, to int) error {
	w.mu.Lock()
	from := w.place[host]
	w.place[host] = to
	w.mu.Unlock()
	return w.hosts[host].within(func() error {
		return ip("addr del "+PeerIP(from)+"/24 dev walle0", "addr add "+PeerIP(to)+"/24 dev walle0")
	})
}

func (h host) close() error {
	if h.device == nil {
		return h.namespace.Close()
	}
	return errors.Join(h.device.Close(), h.namespace.Close())
}

const ownNamespace = "/proc/thread-self/ns/net"

// newNamespace makes a network namespace without a name. It disappears when the returned file
// is closed and its last process has ended.
func newNamespace() (*os.File, error) {
	type made struct {
		file *os.File
		err  error
	}
	answer := make(chan made)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread ends with this function
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			answer <- made{err: fmt.Errorf("unshare: %w", err)}
			return
		}
		file, err := os.Open(ownNamespace)
		answer <- made{file, err}
	}()
	m := <-answer
	return m.file, m.err
}

// within calls f on a thread in the host's namespace. Sockets that f opens and processes that
// it starts stay in that namespace.
func (h host) within(f func() error) error {
	runtime.LockOSThread()
	home, err := os.Open(ownNamespace)
	if err != nil {
		runtime.UnlockOSThread()
		return err
	}
	defer home.Close()
	if err := unix.Setns(int(h.namespace.Fd()), unix.CLONE_NEWNET); err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("setns: %w", err)
	}
	err = f()
	if back := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); back != nil {
		return errors.Join(err, back) // the thread stays locked, and ends with its goroutine
	}
	runtime.UnlockOSThread()
	return err
}

func openTUN(name string) (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	request, err := unix.NewIfreq(name)
	if err == nil {
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("make a TUN device: %w", err), unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), "tun"), nil
}

// forward passes on the packets that come from a host.
func (w *Network) forward(from int) {
	ways := make([]chan travelling, len(w.hosts))
	queues := make([]bottleneck, len(w.hosts))
	buf := make([]byte, mtu)
	for {
		n, err := w.hosts[from].device.Read(buf)
		if err != nil {
			break // the device was closed
		}
		to, ok := w.destination(buf[:n])
		if !ok {
			continue
		}
		now := time.Now()
		delay, ok := queues[to].enqueue(now, n, w.rate(from, to))
		if w.distance != nil && from != 0 && to != 0 {
			delay += w.distance(from, to)
		}
		switch {
		case !ok:
		case delay == 0:
			w.pass(from, to, buf[:n])
		default:
			if ways[to] == nil {
				ways[to] = make(chan travelling, onTheWay)
				w.readers.Go(func() { w.travel(from, to, ways[to]) })
			}
			ways[to] <- travelling{slices.Clone(buf[:n]), now.Add(delay)}
		}
	}
	for _, way := range ways {
		if way != nil {
			close(way)
		}
	}
}

// bottleneck is the queue of a router in front of a link with a limited rate.
type bottleneck struct{ empty time.Time }

// maxQueueing is the longest that a packet may wait in a bottleneck. Further packets are dropped.
const maxQueueing = 100 * time.Millisecond

// enqueue returns how long a packet takes to pass the bottleneck, or reports that the packet is dropped.
func (b *bottleneck) enqueue(now time.Time, bytes, rate int) (delay time.Duration, ok bool) {
	delay = max(0, b.empty.Sub(now))
	if delay > maxQueueing {
		return 0, false
	}
	if rate > 0 {
		delay += time.Duration(bytes) * time.Second / time.Duration(rate)
	}
	b.empty = now.Add(delay)
	return delay, true
}

// rate returns the lowest rate that a rule sets for a link; 0 if there is none.
func (w *Network) rate(from, to int) (lowest int) {
	w.mu.RLock()
	defer w.mu.RUnlock()
	for _, r := range w.rules {
		if r.Rate > 0 && r.Link(from, to) && (lowest == 0 || r.Rate < lowest) {
			lowest = r.Rate
		}
	}
	return lowest
}

// travelling is a packet on a long or throttled link. Such packets keep their order.
type travelling struct {
	packet  []byte
	arrives time.Time
}

func (w *Network) travel(from, to int, way <-chan travelling) {
	for p := range way {
		time.Sleep(time.Until(p.arrives))
		w.pass(from, to, p.packet)
	}
}

// pass delivers a packet as the rules say.
func (w *Network) pass(from, to int, packet []byte) {
	for _, delay := range w.fate(from, to) {
		if delay == 0 {
			w.deliver(to, packet)
			continue
		}
		late := slices.Clone(packet)
		time.AfterFunc(delay, func() { w.deliver(to, late) })
	}
}

// deliver gives a packet to a host. If the device does not take it, it is lost.
func (w *Network) deliver(to int, packet []byte) { _, _ = w.hosts[to].device.Write(packet) }

// destination is the host that an IPv4 packet is for.
func (w *Network) destination(packet []byte) (host int, ok bool) {
	if len(packet) < 20 || packet[0]>>4 != 4 {
		return 0, false
	}
	host = int(packet[19]) - lastByte
	if toPeer := packet[18] == 1; toPeer {
		w.mu.RLock()
		defer w.mu.RUnlock()
		host = slices.Index(w.place, host)
	}
	return host, host >= 0 && host < len(w.hosts)
}

// fate decides how many copies of a packet arrive, and returns the delay of each.
func (w *Network) fate(from, to int) []time.Duration {
	w.mu.RLock()
	defer w.mu.RUnlock()
	copies, delay := 1, time.Duration(0)
	for _, r := range w.rules {
		switch {
		case !r.Link(from, to):
		case w.random() < r.Loss:
			return nil
		default:
			delay += r.Latency + time.Duration(w.random()*float64(r.Delay))
			if w.random() < r.Double {
				copies = 2
			}
		}
	}
	return slices.Repeat([]time.Duration{delay}, copies)
}

// Impose applies a rule until lift is called.
func (w *Network) Impose(r *Rule) (lift func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rules = append(w.rules, r)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.rules = slices.DeleteFunc(w.rules, func(other *Rule) bool { return other == r })
	}
}

// Dial connects the clients to a node.
func (w *Network) Dial(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	err = w.hosts[0].within(func() error {
		var d net.Dialer
		conn, err = d.DialContext(ctx, network, addr)
		return err
	})
	return conn, err
}

// Within calls f in the namespace of a node, so that the processes that f starts run in that namespace.
func (w *Network) Within(node int, f func() error) error { return w.hosts[node].within(f) }

// Close ends the network. The processes in it must be gone.
func (w *Network) Close() error {
	var errs []error
	for _, h := range w.hosts {
		errs = append(errs, h.close())
	}
	w.readers.Wait()
	return errors.Join(errs...)
}
