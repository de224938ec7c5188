package place

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/walle-log/walle/internal/progress"
)

// trickle is an HTTP client that answers with a status, and with three bytes, one at a time.
type trickle int

func (status trickle) Do(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: int(status), Body: io.NopCloser(iotest.OneByteReader(strings.NewReader("abc")))}, nil
}

// A download must hold off its caller's timeout as long as bytes arrive, or no scan would get over a slow link.
func TestDownloadReportsProgress(t *testing.T) {
	for status, want := range map[trickle]int{http.StatusPartialContent: 3, http.StatusServiceUnavailable: 0} {
		reports := 0
		ctx := progress.WithObserver(t.Context(), func() { reports++ })
		response, err := stallGuard{status}.Do(httptest.NewRequestWithContext(ctx, http.MethodGet, "/object", nil))
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if _, err := io.ReadAll(response.Body); err != nil || reports != want {
			t.Errorf("status %d gives %d reports: %v", status, reports, err)
		}
	}
}
