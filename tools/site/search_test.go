//go:build browser

// This test asks the search of the built site in Chromium:
//
//	make site && go test -tags browser ./tools/site

package site

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/sqltests/installed"
)

const (
	siteDir  = "../../_site"
	patience = 5 * time.Minute
)

// questions are in the words of someone who has not read the manual.
var questions = []struct{ words, page string }{
	{"dead letter", "guide/workers"},
	{"rolling deployment", "guide/deploy"},
	{"split brain", "operations/leaders"},
	{"high availability", "operations/production"},
	{"disaster recovery", "operations/recovery"},
	{"troubleshooting", "troubleshooting"},
	{"event sourcing", "guide/event-store"},
	{"pg_dump", "guide/programs"},
	{"CDC", "guide/outbox"},
	{"visibility timeout", "guide/workers"},
	{"FIFO", "guide/workers"},
	{"GDPR", "guide/erase"},
	{"poison message", "guide/workers"},
	{"job queue", "guide/workers"},
	{"exponential backoff", "guide/workers"},
	{"leader election", "guide/leader"},
	{"distributed lock", "guide/lead"},
	{"cron", "guide/lead"},
	{"exactly once", "guide/publish"},
	{"deduplication", "guide/publish"},
	{"backpressure", "guide/publish"},
	{"flow control", "guide/publish"},
	{"concurrency limit", "guide/workers"},
	{"availability zone", "operations/regions"},
	{"rebalancing", "operations/regions"},
	{"optimistic concurrency", "guide/event-store"},
	{"CQRS", "guide/event-store"},
	{"transactional outbox", "guide/outbox"},
	{"crypto shredding", "guide/erase"},
	{"PostgreSQL failover", "guide/postgres"},
	{"PITR", "operations/postgres"},
	{"tiered storage", "operations/archive"},
	{"TTL", "sql/retention"},
	{"RPO", "operations/rpo-rto"},
	{"rolling upgrade", "operations/upgrade"},
	{"Prometheus", "operations/metrics"},
	{"docker compose", "operations/compose"},
	{"disk full", "operations/disk-full"},
	{"cannot connect", "troubleshooting"},
	{"sqllogictest", "guide/test"},
	{"SQS", "concepts"},
	{"changelog", "changelog"},
	{"Python", "packages/python"},
	{"--max-cluster-version", "operations/upgrade"},
	{"--store-delay", "commands/walle_bench"},
}

// TestSearch fails if the page that answers a question is not among the first three, or if internals do not come last.
func TestSearch(t *testing.T) {
	tab := openSite(t)
	for _, q := range questions {
		pages := search(t, tab, q.words)
		if first := pages[:min(3, len(pages))]; !slices.Contains(first, q.page) {
			t.Errorf("%q finds %q first, want %s", q.words, first, q.page)
		}
	}

	pages := search(t, tab, "journal") // it is a heading in the internals, and only a word elsewhere
	forUsers := func(page string) bool { return !strings.HasPrefix(page, "internals/") }
	if at := slices.Index(pages, "internals/storage"); at < 1 || slices.ContainsFunc(pages[at:], forUsers) {
		t.Errorf("journal finds %q, want the internals last", pages)
	}
}

// search returns the pages that the site lists for some words, best first.
func search(t *testing.T, tab context.Context, words string) []string {
	t.Helper()
	const (
		enter = `{
			const input = document.querySelector(".md-search__input");
			input.focus();
			input.value = %q;
			input.dispatchEvent(new Event("input"));
			input.dispatchEvent(new Event("keyup"));
			document.querySelector(".md-search-result__meta").textContent.trim();
		}`
		results = `[...document.querySelectorAll(".md-search-result__item > a:first-child")]
			.map(link => link.pathname.slice(1, -1) || "index").join(" ")`
	)
	evaluate := func(script string) string {
		result, err := chromedp.Run(tab, chromedp.Evaluate[string](script))
		if err != nil {
			t.Fatalf("search for %q: %v", words, err)
		}
		return result
	}
	enterUntil := func(text, status string) {
		for !strings.Contains(evaluate(fmt.Sprintf(enter, text)), status) {
			backoff.Sleep(tab, 50*time.Millisecond)
		}
	}
	enterUntil("", "Type to start searching") // so that no earlier result is taken for the answer
	enterUntil(words, "matching document")
	return strings.Fields(evaluate(results))
}

// openSite serves the site, and opens it in a Chromium that reaches only loopback.
func openSite(t *testing.T) context.Context {
	if _, err := os.Stat(siteDir); err != nil {
		t.Fatalf("run make site first: %v", err)
	}
	server := httptest.NewServer(http.FileServer(http.Dir(siteDir)))
	t.Cleanup(server.Close)

	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(installed.Program(t, "chromium")),
		chromedp.DisableGPU, chromedp.WSURLReadTimeout(patience), chromedp.WindowSize(1440, 900),
		chromedp.Flag("disable-background-networking", true), chromedp.Flag("disable-component-update", true),
		chromedp.Flag("disable-quic", true), chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("force-prefers-reduced-motion", true), // animations cost processor time
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	browser, stop := chromedp.NewExecAllocator(ctx, options...)
	t.Cleanup(stop)
	tab, stop := chromedp.NewContext(browser)
	t.Cleanup(stop)
	if err := chromedp.Do(tab, chromedp.Navigate(server.URL)); err != nil {
		t.Fatal(err)
	}
	return tab
}
