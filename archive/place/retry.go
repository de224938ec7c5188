package place

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/walle-log/walle/internal/backoff"
)

const (
	// defaultRetryTimeout is for how long an operation may fail without making progress, by default.
	defaultRetryTimeout = 5 * time.Minute
	// firstAttempts is how many attempts a store gets if it has never answered. The address of such a store is
	// probably wrong.
	firstAttempts = 3

	firstPause   = 100 * time.Millisecond
	longestPause = 5 * time.Second
	// noticeEvery is how often the user hears of an operation that keeps failing.
	noticeEvery = 30 * time.Second
)

// progressed is the failure of an attempt that got further than all earlier attempts.
type progressed struct{ error }

// final is a failure that no further attempt can cure.
type final struct{ error }

func (f final) Unwrap() error { return f.error }

// retry repeats an idempotent operation on a file until it succeeds or fails for good. The SDK's own retries count
// attempts rather than time, and do not cover reading a body.
func (b *bucket) retry(ctx context.Context, name string, attempt func() error) error {
	var failingSince time.Time
	delay := backoff.Delay{Min: firstPause, Max: longestPause}
	for n := 1; ; n++ {
		err := attempt()
		if err == nil || answerOf(err).status != 0 {
			b.answered.Store(true)
		}
		if _, further := errors.AsType[progressed](err); further || n == 1 {
			failingSince = time.Now()
			delay.Reset()
		}
		switch _, isFinal := errors.AsType[final](err); {
		case err == nil || isFinal:
			return err
		case ctx.Err() != nil:
			return b.failed(name, ctx.Err())
		case !transient(err), n >= firstAttempts && !b.answered.Load():
			return b.failed(name, err)
		case time.Since(failingSince) >= b.retryTimeout:
			return final{fmt.Errorf("%w; giving up after %v", b.failed(name, err), b.retryTimeout)}
		case n >= firstAttempts && ctx.Value(background{}) == nil && b.claimNotice():
			b.notify(fmt.Sprintf("%v; trying again", b.failed(name, err)))
		}
		if pause := delay.Next(); !backoff.Sleep(ctx, pause/2+rand.N(pause/2)) {
			return b.failed(name, ctx.Err())
		}
	}
}

// claimNotice reports whether it is time for a notice. Operations that fail together share one.
func (b *bucket) claimNotice() bool {
	last := b.noticed.Load()
	return (last == nil || time.Since(*last) >= noticeEvery) && b.noticed.CompareAndSwap(last, new(time.Now()))
}

// background is a context key. It marks operations for which the user does not wait, and about which the user gets no
// notices.
type background struct{}

// transient reports whether the same request may succeed later.
func transient(err error) bool {
	a := answerOf(err)
	switch {
	case a.status < http.StatusMultipleChoices, errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, errStalled):
		return true // no answer, or a broken one
	case a.status == http.StatusNotImplemented, a.status == http.StatusInsufficientStorage:
		return false
	case a.status >= 500, a.status == http.StatusTooManyRequests, a.status == http.StatusRequestTimeout:
		return true
	}
	switch a.code {
	case "BadDigest", "IncompleteBody", "OperationAborted", "ConditionalRequestConflict":
		return true
	}
	// The SDK knows more codes, and corrects the time of signatures if the store finds it wrong.
	return retry.IsErrorRetryables(retry.DefaultRetryables).IsErrorRetryable(err) == aws.TrueTernary
}

// answer is what a server has said to a request that failed. It is zero if it has said nothing.
type answer struct {
	status        int
	header        http.Header
	code, message string
}

func answerOf(err error) (a answer) {
	// If a request has failed for lack of credentials, the innermost error holds the answer from the source of
	// credentials.
	for e := err; e != nil; e = errors.Unwrap(e) {
		if r, ok := errors.AsType[*smithyhttp.ResponseError](e); ok && r.Response != nil && r.Response.Response != nil {
			a.status, a.header = r.Response.StatusCode, r.Response.Header
		}
	}
	if e, ok := errors.AsType[smithy.APIError](err); ok {
		a.code, a.message = e.ErrorCode(), e.ErrorMessage()
	}
	return a
}

// failure is an error of the SDK with a short text.
type failure struct {
	text  string
	cause error
}

func (f failure) Error() string { return f.text }
func (f failure) Unwrap() error { return f.cause }

// failed returns a final error that names the file. The error matches fs.ErrNotExist if the file does not exist.
func (b *bucket) failed(name string, err error) error {
	text := describe(err)
	if answerOf(err).code == "NoSuchKey" {
		text, err = fs.ErrNotExist.Error(), fs.ErrNotExist
	}
	return final{failure{b.String() + name + ": " + text, err}}
}

// describe returns the text of an error without the layers that the SDK wraps around it, and escapes any text that a
// server has sent.
func describe(err error) string {
	text := err.Error()
	if a := answerOf(err); a.code != "" {
		text = fmt.Sprintf("%s (%s, HTTP %d)", strings.TrimSuffix(a.message, "."), a.code, a.status)
	} else if e, ok := errors.AsType[*url.Error](err); ok {
		text = e.Err.Error()
	} else if e, ok := errors.AsType[*smithy.DeserializationError](err); ok {
		text = fmt.Sprintf("cannot read the answer (HTTP %d): %v", a.status, e.Err)
	}
	quoted := strconv.Quote(strings.TrimSpace(text))
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
}
