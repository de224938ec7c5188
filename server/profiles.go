package server

import (
	"net/http"
	"net/http/pprof"
	"runtime"
	"sync"
)

// serveProfiles serves the profiles of /debug/pprof/.
func serveProfiles(handle func(pattern string, h http.Handler)) {
	handle("/debug/pprof/", http.HandlerFunc(pprof.Index))
	handle("/debug/pprof/profile", http.HandlerFunc(pprof.Profile))
	handle("/debug/pprof/trace", http.HandlerFunc(pprof.Trace))
	handle("/debug/pprof/mutex", &waits{name: "mutex", record: func(on bool) {
		runtime.SetMutexProfileFraction(map[bool]int{true: 1}[on])
	}})
	handle("/debug/pprof/block", &waits{name: "block", record: func(on bool) {
		runtime.SetBlockProfileRate(map[bool]int{true: 1_000}[on]) // ns
	}})
}

// waits serves a profile of how long goroutines wait for each other. Recording it costs processor time, so it is on
// only during a request. The request's parameter "seconds" gives the duration, which is 10 by default.
type waits struct {
	name   string
	record func(on bool)
	mu     sync.Mutex // held during a request
}

func (p *waits) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record(true)
	defer p.record(false)
	if params := r.URL.Query(); !params.Has("seconds") && !params.Has("debug") {
		params.Set("seconds", "10")
		r.URL.RawQuery = params.Encode()
	}
	pprof.Handler(p.name).ServeHTTP(w, r)
}
