package console

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// offline returns a console without a cluster, which can serve all but panels. out gets its links.
func offline(t *testing.T, out *strings.Builder) *Console {
	templates, err := parseTemplates()
	must(t, err)
	address := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8000}
	return &Console{cfg: Config{Out: out}, guard: newGuard(address), templates: templates}
}

// request takes headers as pairs of a name and a value.
func request(c *Console, method, url string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, url, nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	c.routes().ServeHTTP(w, r)
	return w
}

// A link must admit one browser, and nothing but styles and scripts may be served without it.
func TestLinkWorksOnce(t *testing.T) {
	var out strings.Builder
	c := offline(t, &out)
	const home = "http://127.0.0.1:8000"
	for _, path := range []string{"/", "/panel/streams", "/export?stream=s", "/login", "/login?token=", "/login?token=A"} {
		if w := request(c, "GET", home+path, "Cookie", "walle_console_8000="); w.Code != http.StatusUnauthorized {
			t.Errorf("%s without the cookie: %d", path, w.Code)
		}
	}
	link := c.Link()
	cookie := request(c, "GET", link).Header().Get("Set-Cookie")
	if !strings.Contains(cookie, "HttpOnly; SameSite=Strict") {
		t.Fatalf("cookie %q", cookie)
	}
	if w := request(c, "GET", home+"/", "Cookie", cookie); w.Code != http.StatusOK {
		t.Errorf("with the cookie: %d", w.Code)
	}
	if w := request(c, "GET", link); w.Code != http.StatusUnauthorized || w.Header().Get("Set-Cookie") != "" {
		t.Errorf("the link works twice: %d", w.Code)
	}
	if w := request(c, "POST", home+"/panel/demo", "Cookie", cookie); w.Code != http.StatusNotFound {
		t.Errorf("a console without a demo can stop nodes: %d", w.Code)
	}
	w := request(c, "POST", home+"/login")
	if strings.Contains(w.Body.String(), c.guard.token) || !strings.Contains(out.String(), c.Link()) {
		t.Errorf("a new link must be in the terminal, and only there: %q", &out)
	}
}

// Even with the cookie, requests from other origins and for other hosts must be refused.
func TestOriginAndHost(t *testing.T) {
	c := offline(t, new(strings.Builder))
	for _, test := range []struct {
		host, header, value string
		want                int
	}{
		{"127.0.0.1:8000", "Sec-Fetch-Site", "none", 200},
		{"localhost:9000", "Origin", "http://localhost:9000", 200},
		{"[::1]:8000", "Sec-Fetch-Site", "same-origin", 200},
		{"rebound.test:8000", "Sec-Fetch-Site", "same-origin", 403},
		{"127.0.0.1.rebound.test", "Accept", "*/*", 403},
		{"localhost.rebound.test", "Accept", "*/*", 403},
		{"127.0.0.1:8000", "Sec-Fetch-Site", "cross-site", 403},
		{"127.0.0.1:8000", "Sec-Fetch-Site", "same-site", 403},
		{"127.0.0.1:8000", "Origin", "http://127.0.0.1:8001", 403},
		{"127.0.0.1:8000", "Origin", "null", 403},
	} {
		for method, path := range map[string]string{"GET": "/sql", "POST": "/login"} {
			w := request(c, method, "http://"+test.host+path, "Cookie", c.guard.cookie.String(), test.header, test.value)
			policy := w.Header().Get("Content-Security-Policy")
			if w.Code != test.want || !strings.HasPrefix(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
				t.Errorf("%s %+v: %d, policy %q", method, test, w.Code, policy)
			}
		}
	}
}

func TestListensOnlyOnLoopback(t *testing.T) {
	for _, address := range []string{":0", "0.0.0.0:0", "[::]:0", "8000"} {
		if l, err := listen(address); err == nil {
			t.Errorf("listens on %s: %v", address, l.Close())
		}
	}
}

// No comment or spelling may get a statement that disturbs other sessions past the check.
func TestCheckReadOnly(t *testing.T) {
	for sql, allowed := range map[string]bool{
		"select 1": true, " ( (SELECT 1))": true, "-- a\n/* b * / c **/ explain select 1": true, "SHOW ALL": true,
		"": false, "CLAIM STREAM s FORCE": false, "SET transaction_read_only = off": false, "COMMIT": false,
		"/* select */ CLAIM STREAM s": false, "/* /* */ select */ CLAIM STREAM s": false, "-- select": false,
		"/*/*/ select */ */ CLAIM STREAM s": false, "--\rCLAIM STREAM s --\nselect": false,
		"SELECT PG_Terminate_Backend(1)": false, `SELECT U&"pg\005fcancel_backend"(1)`: false,
	} {
		if err := checkReadOnly(sql); (err == nil) != allowed {
			t.Errorf("%q: %v", sql, err)
		}
	}
}
