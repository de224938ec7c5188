package console

import (
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync"
)

// contentPolicy lets a page use only the console's own files. Even if markup in an entry were not escaped, it could
// neither run a script nor send data elsewhere.
const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

const maxRequestBytes = 1 << 20

// sameOrigin refuses the requests that other sites can make a browser send.
//
// If a foreign site's name resolves to loopback (DNS rebinding), the browser treats its requests as same-origin. Only
// the Host header reveals them, so the host must be loopback. Any port is accepted, because of tunnels. For
// cross-origin requests, http.CrossOriginProtection is not enough: it lets every GET pass, and a GET can carry a
// condition in SQL.
func sameOrigin(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", contentPolicy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		site, origin := r.Header.Get("Sec-Fetch-Site"), r.Header.Get("Origin")
		switch {
		case !isLoopback((&url.URL{Host: r.Host}).Hostname()):
			http.Error(w, "Refused: the console answers only to localhost and loopback addresses.", http.StatusForbidden)
		case site != "" && site != "same-origin" && site != "none", origin != "" && origin != "http://"+r.Host:
			http.Error(w, "Refused: this request comes from another origin.\n"+
				"To open a link, paste it into the address bar.", http.StatusForbidden)
		default:
			r.Body = http.MaxBytesReader(w, r.Body, maxRequestBytes)
			next.ServeHTTP(w, r)
		}
	})
}

// guard keeps out the other users of this machine, who can reach loopback too. A browser exchanges the token of a link
// for a cookie. The token then changes, so the link is worthless in a history or a terminal's scrollback.
type guard struct {
	address string
	cookie  http.Cookie

	mu    sync.Mutex // guards token
	token string
}

func newGuard(address net.Addr) *guard {
	_, port, _ := net.SplitHostPort(address.String())
	return &guard{address: address.String(), token: rand.Text(), cookie: http.Cookie{
		Name:  "walle_console_" + port, // cookies are shared by all ports of a host, so the name includes the port
		Value: rand.Text(), Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode,
	}}
}

func (g *guard) link() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return "http://" + g.address + "/login?token=" + g.token
}

// redeem reports whether token is the current token. If so, it replaces the current token with a new one.
func (g *guard) redeem(token string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !equalSecrets(token, g.token) {
		return false
	}
	g.token = rand.Text()
	return true
}

func (g *guard) admits(r *http.Request) bool {
	cookie, err := r.Cookie(g.cookie.Name)
	return err == nil && equalSecrets(cookie.Value, g.cookie.Value)
}

func equalSecrets(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// lockedPage is what a browser without the cookie sees.
type lockedPage struct{ Printed bool }

func (c *Console) admitted(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !c.guard.admits(r) {
			c.render(w, http.StatusUnauthorized, "locked", lockedPage{})
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (c *Console) serveLogin(w http.ResponseWriter, r *http.Request) {
	if !c.guard.redeem(r.FormValue("token")) && !c.guard.admits(r) {
		c.render(w, http.StatusUnauthorized, "locked", lockedPage{})
		return
	}
	http.SetCookie(w, &c.guard.cookie)
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

// serveNewLink prints the current link where only the user who started the console can read it.
func (c *Console) serveNewLink(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintf(c.cfg.Out, "A browser has asked for a link to the console:\n\n    %s\n\n", c.Link())
	c.render(w, http.StatusOK, "locked", lockedPage{Printed: true})
}
