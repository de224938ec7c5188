package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/walle-log/walle/client/clienttest"
)

// TestMain lets the test binary act as the service too, which saves a build. Version 1 is this program without its newest
// command. For your own service, build the released version instead.
func TestMain(m *testing.M) {
	switch os.Getenv("KV_VERSION") {
	case "1":
		delete(commands, "add")
		main()
	case "2":
		main()
	default:
		m.Run()
	}
}

const patience = time.Minute

// instance is an instance of the service, and a client for it.
type instance struct {
	*clienttest.Instance
	t       testing.TB
	version string
	flags   []string
}

func newInstance(t testing.TB, cluster *clienttest.Cluster, flags ...string) *instance {
	return &instance{Instance: cluster.NewInstance(t), t: t, version: "2", flags: flags}
}

// start starts or restarts the service, and does not wait until it serves.
func (i *instance) start() *instance {
	i.t.Helper()
	cmd := exec.Command(os.Args[0], "-url", i.URL, "-listen", i.Addr, "-dir", i.Dir, "-lease", "1s")
	cmd.Args = append(cmd.Args, i.flags...)
	cmd.Env = append(os.Environ(), "KV_VERSION="+i.version)
	i.Start(cmd)
	return i
}

// answer is the service's answer to a request. If there was none, its status is 0 and its body is the error.
type answer struct {
	status int
	body   string
}

func answerOf(resp *http.Response, err error) answer {
	if err != nil {
		return answer{0, err.Error()}
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return answer{0, err.Error()}
	}
	return answer{resp.StatusCode, string(body)}
}

// send sends one request to this very instance: it follows no redirect. The result waits for the answer.
func (i *instance) send(method, key, value string) func() answer {
	conn, err := net.Dial("tcp", i.Addr)
	if err != nil {
		return func() answer { return answerOf(nil, err) }
	}
	conn.SetDeadline(time.Now().Add(patience))
	fmt.Fprintf(conn, "%s /%s HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s", method, key, len(value), value)
	return func() answer {
		defer conn.Close()
		return answerOf(http.ReadResponse(bufio.NewReader(conn), nil))
	}
}

// await repeats a request until its answer has the status, and returns the body.
func (i *instance) await(status int, request func() answer) string {
	i.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		got := request()
		if got.status == status {
			return got.body
		}
		if time.Now().After(end) {
			i.t.Fatalf("%s answers %v, want %d", i.Addr, got, status)
		}
	}
}

// awaitLead waits until the instance leads, and so answers a read by itself.
func (i *instance) awaitLead() {
	i.t.Helper()
	i.await(http.StatusNotFound, func() answer { return i.send("GET", "absent", "")() })
}

// do follows redirects, and repeats the request while the service is unavailable. It expects the status, and returns the body.
func (i *instance) do(method, key, value string, status int) string {
	i.t.Helper()
	return i.await(status, func() answer {
		i.t.Helper()
		req, err := http.NewRequest(method, "http://"+i.Addr+"/"+key, strings.NewReader(value))
		if err != nil {
			i.t.Fatal(err)
		}
		resp, err := (&http.Client{Timeout: patience}).Do(req)
		got := answerOf(resp, err)
		refused := errors.Is(err, syscall.ECONNREFUSED) || got.status == http.StatusServiceUnavailable
		unknown := got.status == 0 || got.status == http.StatusGatewayTimeout
		mayRepeat := refused || (unknown && method != "PATCH") // a PATCH could add twice
		if got.status != status && !mayRepeat {
			i.t.Fatalf("%s %s at %s: %v, want %d", method, key, i.Addr, got, status)
		}
		return got
	})
}

// put writes a value, and notes it in want. An empty value deletes the key.
func (i *instance) put(want map[string]string, key, value string) {
	i.t.Helper()
	method := "PUT"
	if value == "" {
		method = "DELETE"
	}
	i.do(method, key, value, http.StatusNoContent)
	want[key] = value
}

// check reads all keys of want, and compares their values.
func (i *instance) check(want map[string]string) {
	i.t.Helper()
	for key, value := range want {
		if value == "" {
			i.do("GET", key, "", http.StatusNotFound)
		} else if got := i.do("GET", key, "", http.StatusOK); got != value {
			i.t.Fatalf("%s is %q, want %q", key, got, value)
		}
	}
}
