//go:build browser

package scenarios

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/sqltests/installed"
)

// TestBrowserResumes fails unless the page of examples/orders shows each order once, without a reload, when the web
// server is killed and started again. If its position is gone, the page has to start over.
func TestBrowserResumes(t *testing.T) {
	s := &scene{T: t, url: clienttest.Start(t).URL()}
	streams, err := os.ReadFile("../../examples/orders/streams.sql")
	s.must(err)
	for statement := range strings.SplitSeq(string(streams), ";\n") {
		s.until(func() error { _, err := s.try(statement); return err }) // until the cluster has its latest version
	}
	ports, err := port.Hold(1)
	s.must(err)
	defer ports.Close()
	page := "http://" + ports.Addr(0)
	startServer := func() *program {
		cmd := exec.Command("/usr/bin/python3", "-B", "../../examples/orders/shop.py")
		cmd.Env = append(os.Environ(), "PYTHONPATH=../python", "CLUSTER_URL="+s.url, fmt.Sprint("PORT=", ports.Port(0)))
		return s.launch(cmd)
	}
	order := func(item string) {
		s.sql("CLAIM STREAM orders", "INSERT INTO orders (order_id, item, cents) VALUES (gen_random_uuid(), '"+item+"', 1)")
	}
	server, tab := startServer(), s.openTab()
	shows := func(expression, want string) {
		t.Helper()
		s.until(func() error {
			if got, err := chromedp.Run(tab, chromedp.Evaluate[string]("String("+expression+")")); got != want {
				return fmt.Errorf("%s is %q, want %q; error %v", expression, got, want, err)
			}
			return nil
		})
	}
	const rows = `[...document.querySelector("tbody").rows].map(row => row.cells[1].innerText + " " + row.cells[3].innerText)`

	order("apples")
	s.until(func() error { return chromedp.Do(tab, chromedp.Navigate(page)) })
	shows(rows, "apples waiting")
	shows(`window.mark = "first load"`, "first load")
	server.Kill()
	shows("offline.hidden", "false")
	s.sql("INSERT INTO mails SELECT 'receipt-' || order_id, order_id, 'receipt' FROM orders")
	order("pears")
	server = startServer()
	shows(rows, "pears waiting,apples ✓ sent")
	order("<b>plums")
	shows(rows, "<b>plums waiting,pears waiting,apples ✓ sent")
	shows("[window.mark, offline.hidden]", "first load,true")

	server.Kill()
	order("trimmed")
	order("cherries")
	s.sql("TRIM STREAM orders TO 5 FORCE")
	startServer()
	shows(rows, "cherries waiting")
}

// openTab starts a Chromium that reaches only loopback.
func (s *scene) openTab() context.Context {
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(installed.Program(s, "chromium")),
		chromedp.DisableGPU, chromedp.WSURLReadTimeout(patience),
		chromedp.Flag("disable-background-networking", true), chromedp.Flag("disable-component-update", true),
		chromedp.Flag("disable-quic", true), chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))
	browser, stop := chromedp.NewExecAllocator(context.Background(), options...)
	s.Cleanup(stop)
	tab, stop := chromedp.NewContext(browser)
	s.Cleanup(stop)
	s.must(chromedp.Do(tab))
	return tab
}
