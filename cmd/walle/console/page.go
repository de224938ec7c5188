package console

import (
	"bytes"
	"html/template"
	"net/http"
	"net/url"
	"strings"
)

// page is a screen of the console. Its template is "page-" and its name.
type page struct {
	Name    string
	Title   string // "" for the name of the section's stream or consumer
	Section string // the item of the navigation that it belongs to
}

// pages returns the pages by their paths. A stream's name is a parameter, since it may be ".." or contain a slash.
func pages() map[string]page {
	return map[string]page{
		"/{$}":       {"overview", "Overview", "overview"},
		"/streams":   {"streams", "Streams", "streams"},
		"/stream":    {"stream", "", "streams"},
		"/details":   {"details", "", "streams"},
		"/entry":     {"entry", "", "streams"},
		"/consumers": {"consumers", "Consumers", "consumers"},
		"/consumer":  {"consumer", "", "consumers"},
		"/leaders":   {"leaders", "Leaders and sessions", "leaders"},
		"/roles":     {"roles", "Roles and statements", "roles"},
		"/sql":       {"sql", "SQL", "sql"},
	}
}

// pageView is what the template of a page gets.
type pageView struct {
	page
	Query   params
	Demo    bool
	Version string
}

func (c *Console) servePage(p page) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		view := pageView{page: p, Query: params{r.URL.Query()}, Demo: c.cfg.Demo != nil, Version: c.cfg.Version}
		if p.Title == "" {
			view.Title = view.Query.Get(strings.TrimSuffix(p.Section, "s"))
		}
		if view.Title == "" {
			http.Redirect(w, r, "/"+p.Section, http.StatusSeeOther)
			return
		}
		c.render(w, http.StatusOK, "page-"+p.Name, view)
	}
}

func parseTemplates() (*template.Template, error) {
	all, err := template.New("").Funcs(templateFuncs()).ParseFS(files, "templates/*.html")
	if err != nil {
		return nil, err
	}
	for _, t := range all.Templates() {
		if t.Tree != nil {
			makeVisible(t.Tree.Root)
		}
	}
	return all, nil
}

func (c *Console) render(w http.ResponseWriter, status int, name string, data any) {
	var html bytes.Buffer
	if err := c.templates.ExecuteTemplate(&html, name, data); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = html.WriteTo(w) // the browser may have left
}

// params are the parameters of a page, which it passes on to its panels.
type params struct{ url.Values }

// Link returns a path with these parameters and the given changes. Each change is a pair of a name and a value. An
// empty value removes the parameter.
func (p params) Link(path string, changes ...string) string {
	values := url.Values{}
	for name := range p.Values {
		values.Set(name, p.Get(name))
	}
	for i := 0; i+1 < len(changes); i += 2 {
		values.Set(changes[i], changes[i+1])
	}
	for name := range values {
		if values.Get(name) == "" {
			values.Del(name)
		}
	}
	if len(values) == 0 {
		return path
	}
	return path + "?" + values.Encode()
}
