package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/sqltests/installed"
)

const (
	benchKeys  = 1000
	valueBytes = 256
	turn       = 200 * time.Millisecond
)

// A caller is one client of either service. It has one request in flight.
type caller interface {
	put(key string, value []byte) error
	get(key string) (answer []byte, err error) // contains the value
}

// BenchmarkEtcd compares writes and linearizable reads with etcd's. An iteration gives each service one turn, so that
// both meet the same noise. The README says what makes the comparison fair.
func BenchmarkEtcd(b *testing.B) {
	services := map[string]func() caller{"etcd": startEtcd(b), "kv": startKV(b)}
	value := make([]byte, valueBytes)
	rand.Read(value)
	put := func(c caller, key string) error { return c.put(key, value) }
	get := func(c caller, key string) error {
		answer, err := c.get(key)
		if err == nil && !bytes.Contains(answer, value) {
			err = fmt.Errorf("%s has the wrong value", key)
		}
		return err
	}
	for _, connect := range services {
		for c, i := connect(), 0; i < benchKeys; i++ {
			if err := put(c, fmt.Sprint("key", i)); err != nil {
				b.Fatal(err)
			}
		}
	}
	for _, clients := range []int{1, 64} {
		callers := map[string][]caller{}
		for name, connect := range services {
			for range clients {
				callers[name] = append(callers[name], connect())
			}
		}
		b.Run(fmt.Sprint("write/clients=", clients), func(b *testing.B) { compare(b, callers, put) })
		b.Run(fmt.Sprint("read/clients=", clients), func(b *testing.B) { compare(b, callers, get) })
	}
}

// compare reports the median rate of each service, and their ratio.
func compare(b *testing.B, callers map[string][]caller, op func(caller, string) error) {
	var etcd, kv []float64
	for b.Loop() {
		etcd, kv = append(etcd, rate(b, callers["etcd"], op)), append(kv, rate(b, callers["kv"], op))
	}
	median := func(rates []float64) float64 { return slices.Sorted(slices.Values(rates))[len(rates)/2] }
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(etcd), "etcd-ops/s")
	b.ReportMetric(median(kv), "kv-ops/s")
	b.ReportMetric(median(kv)/median(etcd), "kv/etcd")
}

// rate runs the callers for one turn, and returns their operations per second.
func rate(b *testing.B, callers []caller, op func(caller, string) error) float64 {
	var running sync.WaitGroup
	counts := make([]int, len(callers))
	start := time.Now()
	for i, c := range callers {
		running.Go(func() {
			for ; time.Since(start) < turn; counts[i]++ {
				if err := op(c, fmt.Sprint("key", (counts[i]*len(callers)+i)%benchKeys)); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
	total := 0
	for _, n := range counts {
		total += n
	}
	return float64(total) / time.Since(start).Seconds()
}

// startKV starts three nodes and three instances, and returns a function that connects to the leader.
func startKV(b *testing.B) func() caller {
	cluster := clienttest.Start(b)
	flags := []string{"-url", cluster.URL(), "-lease", "2s"} // without the instances' proxies, and with the default lease
	leader := newInstance(b, cluster, flags...).start()
	leader.awaitLead()
	for range 2 {
		newInstance(b, cluster, flags...).start().do("GET", "absent", "", http.StatusNotFound)
	}
	return func() caller {
		conn, err := net.Dial("tcp", leader.Addr)
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { conn.Close() })
		return kvCaller{conn, bufio.NewReader(conn)}
	}
}

// kvCaller speaks HTTP/1.1 on a connection of its own.
type kvCaller struct {
	conn    net.Conn
	answers *bufio.Reader
}

func (c kvCaller) put(key string, value []byte) error {
	_, err := c.call("PUT /%s HTTP/1.1\r\nHost: kv\r\nContent-Length: %d\r\n\r\n%s", key, len(value), value)
	return err
}

func (c kvCaller) get(key string) ([]byte, error) {
	return c.call("GET /%s HTTP/1.1\r\nHost: kv\r\n\r\n", key)
}

func (c kvCaller) call(format string, args ...any) ([]byte, error) {
	if _, err := fmt.Fprintf(c.conn, format, args...); err != nil {
		return nil, err
	}
	resp, err := http.ReadResponse(c.answers, nil)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s: %s", resp.Status, body)
	}
	return body, err
}

// startEtcd starts three members with their default settings, and returns a function that connects to the leader.
func startEtcd(b *testing.B) func() caller {
	program, dir := installed.Program(b, "etcd"), b.TempDir()
	ports, err := port.Hold(6)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { ports.Close() })
	var founders []string
	for i := range 3 {
		founders = append(founders, fmt.Sprintf("e%d=http://%s", i, ports.Addr(3+i)))
	}
	var member *launch.Process
	for i := range 3 {
		name, clients, peers := fmt.Sprint("e", i), "http://"+ports.Addr(i), "http://"+ports.Addr(3+i)
		cmd := exec.Command(program, "--name", name, "--data-dir", filepath.Join(dir, name),
			"--listen-client-urls", clients, "--advertise-client-urls", clients, "--listen-peer-urls", peers,
			"--initial-advertise-peer-urls", peers, "--initial-cluster", strings.Join(founders, ","))
		if member, err = launch.Start(cmd, filepath.Join(dir, name+".log")); err != nil {
			b.Fatal(err)
		}
		b.Cleanup(member.Kill)
	}

	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	tries := 0
	if err := member.Await(ctx, func(context.Context) error {
		tries++
		return etcdLeads(ports.Addr(tries % 3))
	}); err != nil {
		b.Fatal(err)
	}
	// Callers share a connection, as with etcd's own client: gRPC then sends several requests in one write.
	conn, err := grpc.NewClient(ports.Addr(tries%3), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { conn.Close() })
	return func() caller { return etcdCaller{conn} }
}

func etcdLeads(addr string) error {
	resp, err := http.Get("http://" + addr + "/metrics")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	metrics, err := io.ReadAll(resp.Body)
	if err == nil && !bytes.Contains(metrics, []byte("\netcd_server_is_leader 1\n")) {
		err = fmt.Errorf("%s is not the leader", addr)
	}
	return err
}

// etcdCaller speaks etcd's gRPC API. Its two requests are simple enough to do without etcd's modules.
type etcdCaller struct{ conn *grpc.ClientConn }

func (c etcdCaller) put(key string, value []byte) error {
	_, err := c.call("Put", []byte(key), value)
	return err
}

// get is linearizable, which is the default of Range.
func (c etcdCaller) get(key string) ([]byte, error) { return c.call("Range", []byte(key)) }

// call sends a message with the fields 1, 2 and so on, and returns the answer without decoding it.
func (c etcdCaller) call(method string, fields ...[]byte) ([]byte, error) {
	var raw []byte
	for i, field := range fields {
		raw = protowire.AppendBytes(protowire.AppendTag(raw, protowire.Number(i+1), protowire.BytesType), field)
	}
	var request, answer proto.Message = new(emptypb.Empty), new(emptypb.Empty)
	request.ProtoReflect().SetUnknown(raw)
	err := c.conn.Invoke(context.Background(), "/etcdserverpb.KV/"+method, request, answer)
	return answer.ProtoReflect().GetUnknown(), err
}
