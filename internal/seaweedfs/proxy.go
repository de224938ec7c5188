package seaweedfs

import (
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/backoff"
)

// Proxy passes requests on to a Server. Any goroutine may use it.
type Proxy struct {
	URL string // its endpoint

	to        string
	server    http.Server
	transport http.Transport
	buffers   sync.Pool
	serving   sync.WaitGroup

	mu      sync.Mutex // guards what follows
	fault   Fault
	traffic Traffic
}

// bufferBytes is large, so that the proxy takes little processor time from a benchmark.
const bufferBytes = 512 << 10

// Fault is what a Proxy does to each request. The zero value does nothing.
type Fault struct {
	Delay time.Duration // the delay before the server gets the request
	Away  bool          // break the connection instead of passing the request on
	Loss  float64       // the probability that the connection breaks after the server has executed the request
}

// Traffic counts the successful requests for those objects of an archive that hold entries.
type Traffic struct {
	Puts, Gets, Lists, Deletes int64
	Seeks                      int64 // the Gets that skip an object's beginning, as only readers of entries do
	BytesRead                  int64 // the bytes that Gets have read
}

// Proxy serves on a listener until Close.
func (s *Server) Proxy(l net.Listener) *Proxy {
	p := &Proxy{URL: "http://" + l.Addr().String(), to: s.ports.Addr(0)}
	p.transport.DisableCompression, p.transport.MaxIdleConnsPerHost = true, 256
	p.buffers.New = func() any { return new([bufferBytes]byte) }
	p.server.Handler = http.HandlerFunc(p.pass)
	p.serving.Go(func() { _ = p.server.Serve(l) }) // it ends with Close
	return p
}

// Impose replaces the fault.
func (p *Proxy) Impose(f Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = f
}

// TakeTraffic returns the traffic since the last call.
func (p *Proxy) TakeTraffic() (t Traffic) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t, p.traffic = p.traffic, t
	return t
}

func (p *Proxy) pass(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	fault := p.fault
	p.mu.Unlock()
	if fault.Away || !backoff.Sleep(r.Context(), fault.Delay) {
		panic(http.ErrAbortHandler)
	}
	out := r.Clone(r.Context()) // it keeps Host, which is signed
	out.URL.Scheme, out.URL.Host = "http", p.to
	answer, err := p.transport.RoundTrip(out)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	defer answer.Body.Close()
	if rand.Float64() < fault.Loss {
		panic(http.ErrAbortHandler)
	}
	p.count(r, answer)
	maps.Copy(w.Header(), answer.Header)
	w.WriteHeader(answer.StatusCode)
	buffer := p.buffers.Get().(*[bufferBytes]byte)
	defer p.buffers.Put(buffer)
	if _, err := io.CopyBuffer(struct{ io.Writer }{w}, answer.Body, buffer[:]); err != nil {
		panic(http.ErrAbortHandler)
	}
}

func (p *Proxy) count(r *http.Request, answer *http.Response) {
	listed := r.URL.Query().Get("prefix")
	if answer.StatusCode >= http.StatusMultipleChoices || !strings.Contains(r.URL.Path+listed, "/entries/") {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch t := &p.traffic; {
	case listed != "":
		t.Lists++
	case r.Method == http.MethodPut:
		t.Puts++
	case r.Method == http.MethodDelete:
		t.Deletes++
	default:
		t.Gets++
		t.BytesRead += answer.ContentLength
		if part := r.Header.Get("Range"); part != "" && !strings.HasPrefix(part, "bytes=0-") {
			t.Seeks++
		}
	}
}

// Close ends all connections.
func (p *Proxy) Close() error {
	err := p.server.Close()
	p.serving.Wait()
	p.transport.CloseIdleConnections()
	return err
}
