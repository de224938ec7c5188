package place

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/walle-log/walle/archive/request"
	"github.com/walle-log/walle/internal/progress"
)

const (
	// stallLimit is for how long a request may go without a byte being sent or received.
	stallLimit = 20 * time.Second
	// An upload looks stalled while the kernel sends what it has buffered. We assume that the kernel buffers at
	// most sendBuffer bytes, and sends at least bytesPerSecond.
	sendBuffer     = 4 << 20
	bytesPerSecond = 64 << 10
)

var errStalled = errors.New("the store has stopped responding")

// stallGuard is an HTTP client that counts requests, and ends those which make no progress. A timeout for the whole
// request would end requests that are merely slow, too.
type stallGuard struct{ client aws.HTTPClient }

func (g stallGuard) Do(req *http.Request) (*http.Response, error) {
	request.Count(req.Context(), kindOf(req))
	ctx, cancel := context.WithCancelCause(req.Context())
	limit := stallLimit + time.Duration(min(max(req.ContentLength, 0), sendBuffer)/bytesPerSecond)*time.Second
	timer := time.AfterFunc(limit, func() { cancel(errStalled) })
	alive, end := func() { timer.Reset(limit) }, func() { timer.Stop(); cancel(nil) }

	req = req.WithContext(ctx)
	if req.Body != nil && req.Body != http.NoBody {
		req.Body = watchedBody{req.Body, func() { alive(); progress.Report(ctx) }, func() {}}
	}
	response, err := g.client.Do(req)
	if err != nil {
		end()
		return nil, err
	}
	alive()
	received := func() {
		alive()
		if response.StatusCode < http.StatusMultipleChoices { // receiving the text of an error does not count as progress
			progress.Report(ctx) // on a slow link, 64 frames that are read ahead together take minutes
		}
	}
	response.Body = watchedBody{response.Body, received, end}
	return response, nil
}

func kindOf(req *http.Request) request.Kind {
	switch {
	case req.Method == http.MethodPut:
		return request.Put
	case req.Method == http.MethodDelete:
		return request.Remove
	case req.URL.Query().Has("list-type"):
		return request.List
	}
	return request.Get
}

// watchedBody wraps an HTTP body, and reports when the body is read and when it is closed.
type watchedBody struct {
	io.ReadCloser
	read, closed func()
}

func (w watchedBody) Read(p []byte) (int, error) {
	n, err := w.ReadCloser.Read(p)
	if n > 0 {
		w.read()
	}
	return n, err
}

func (w watchedBody) Close() error {
	defer w.closed()
	return w.ReadCloser.Close()
}
