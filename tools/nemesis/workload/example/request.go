package example

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

// send sends a request. It returns the body of a successful answer, or else the reason for the failure. "Not found"
// counts as a success with an empty body.
func (w *Workload) send(ctx context.Context, s *rig.Server, r request, timeout time.Duration) (string, history.Outcome) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, r.method, "http://"+s.Host.Addr(0)+r.path, strings.NewReader(r.body))
	if err != nil {
		w.run.Fail("%v", err)
		return err.Error(), history.NotApplied
	}
	resp, err := w.http.RoundTrip(req)
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return err.Error(), history.NotApplied
	} else if err != nil {
		return err.Error(), history.Unknown
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	if err != nil {
		return err.Error(), history.Unknown
	}
	body := strings.TrimSpace(string(raw))
	switch resp.StatusCode {
	case http.StatusOK, http.StatusNoContent:
		return body, history.Applied
	case http.StatusNotFound:
		return "", history.Applied
	case http.StatusTemporaryRedirect, http.StatusServiceUnavailable:
		return body, history.NotApplied
	case http.StatusGatewayTimeout:
		return body, history.Unknown
	}
	w.run.Fail("%s answers %v with %s: %s", s, r, resp.Status, body)
	return body, history.Unknown
}

func (w *Workload) write(ctx context.Context, s *rig.Server, key string) bool {
	op := history.Access{Write: true, Key: key, Value: fmt.Sprint("v", w.values.Add(1)), Host: s.Host.Number, Call: time.Now()}
	_, op.Outcome = w.send(ctx, s, w.put(key, op.Value), w.timeout)
	w.history.Add(op)
	if op.Outcome == history.Applied {
		w.progress.Leader.Store(s)
		w.progress.Succeeded(w.run.Now() - time.Since(op.Call))
	}
	return op.Outcome == history.Applied
}

func (w *Workload) read(ctx context.Context, s *rig.Server, key string) bool {
	call := time.Now()
	body, outcome := w.send(ctx, s, w.get(key), w.timeout)
	if outcome == history.Applied {
		w.history.Add(history.Access{Key: key, Value: w.value(body), Host: s.Host.Number, Call: call, Outcome: outcome})
	}
	return outcome == history.Applied
}

// verify runs the example's own check, and reports whether the instance has answered.
func (w *Workload) verify(ctx context.Context, s *rig.Server) bool {
	if w.check == nil {
		return true
	}
	body, outcome := w.send(ctx, s, *w.check, rig.Patience)
	if outcome == history.Applied && body != intact {
		w.run.Fail("%s is damaged: %s", s, body)
	}
	return outcome == history.Applied
}
