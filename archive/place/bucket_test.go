package place

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/tools/longtest"
)

// simulate runs a test with a new store and a fake clock.
func simulate(t *testing.T, name string, test func(t *testing.T, s *store)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, newStore(t)) }) })
}

// A place must work in stores that lack features, and with keys that have few rights.
func TestKindsOfStores(t *testing.T) {
	for name, rule := range map[string]rule{
		"Object Lock": func(w http.ResponseWriter, r *http.Request) bool {
			return r.Method == "PUT" && r.Header.Get("Content-MD5") == "" && refuse(w, r, 400, "InvalidRequest", "")
		},
		"refuses conditional writes": func(w http.ResponseWriter, r *http.Request) bool {
			return r.Header.Get("If-None-Match") != "" && refuse(w, r, 501, "NotImplemented", "")
		},
		"ignores conditional writes": func(_ http.ResponseWriter, r *http.Request) bool {
			r.Header.Del("If-None-Match")
			return false
		},
		"knows no extensions of the SDK": func(w http.ResponseWriter, r *http.Request) bool {
			signed := r.Header.Get("Authorization")
			extended := strings.Contains(signed, "accept-encoding") || strings.Contains(signed, "checksum") ||
				strings.Contains(signed, "trailer") || r.URL.Query().Has("x-id")
			return extended && refuse(w, r, 400, "InvalidArgument", "")
		},
		"keys for a prefix": func(w http.ResponseWriter, r *http.Request) bool {
			within := strings.HasPrefix(r.URL.Path, "/bkt/p/") || strings.HasPrefix(r.URL.Query().Get("prefix"), "p/")
			return !within && refuse(w, r, 403, "AccessDenied", "")
		},
		"keys that cannot delete": func(w http.ResponseWriter, r *http.Request) bool {
			return r.Method == "DELETE" && refuse(w, r, 403, "AccessDenied", "")
		},
	} {
		simulate(t, name, func(t *testing.T, s *store) {
			s.follow(rule)
			conforms(t, s.place(t))
		})
	}
}

// A file that the keys may not read must not pass for a missing one, nor the reverse.
func TestForbiddenOrMissing(t *testing.T) {
	simulate(t, "", func(t *testing.T, s *store) {
		p := s.place(t)
		must(t, p.Put(t.Context(), "file", nil))
		s.follow(func(w http.ResponseWriter, r *http.Request) bool {
			return !r.URL.Query().Has("prefix") && refuse(w, r, 403, "AccessDenied", "Access Denied.")
		})
		_, err := p.Get(t.Context(), "file")
		wantError(t, err, "s3://bkt/p/file: Access Denied (AccessDenied, HTTP 403)")
		if _, err := p.Get(t.Context(), "fil"); !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
	})
}

// With two slashes in the prefix, new files must be found again, and so must those that release 0.2 wrote.
func TestDoubleSlash(t *testing.T) {
	simulate(t, "merged by the store", func(t *testing.T, s *store) {
		s.follow(func(_ http.ResponseWriter, r *http.Request) bool {
			r.URL.Path = strings.ReplaceAll(r.URL.Path, "//", "/")
			return false
		})
		p, err := s.open(t, "bkt/x//y", loopback)
		must(t, err)
		conforms(t, p)
	})
	simulate(t, "kept by the store", func(t *testing.T, s *store) {
		root, err := s.open(t, "bkt", loopback)
		must(t, err)
		must(t, root.Put(t.Context(), "x//y/old", []byte("old")))
		p, err := s.open(t, "bkt/x//y", loopback)
		must(t, err)
		wantFile(t, p, "old", "old")
		wantList(t, p, "", "old")
	})
}

// Every operation must outlast a failure that passes, whichever request it hits.
func TestPassingFailures_Slow(t *testing.T) {
	longtest.Slow(t)
	for name, fail := range map[string]func(*store, http.ResponseWriter, *http.Request){
		"503": func(_ *store, w http.ResponseWriter, r *http.Request) { refuse(w, r, 503, "SlowDown", "") },
		"429": func(_ *store, w http.ResponseWriter, r *http.Request) { refuse(w, r, 429, "TooMany", "") },
		"proxy": func(_ *store, w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			http.Error(w, "<html><hr>Bad Gateway", http.StatusBadGateway)
		},
		"lost answer": func(s *store, _ http.ResponseWriter, r *http.Request) {
			s.s3.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		},
		"silence": func(s *store, _ http.ResponseWriter, r *http.Request) {
			s.s3.ServeHTTP(httptest.NewRecorder(), r)
			<-r.Context().Done()
		},
		"broken body": func(s *store, w http.ResponseWriter, r *http.Request) {
			s.begin(w, r, 3)
			panic(http.ErrAbortHandler)
		},
		"stalled body": func(s *store, w http.ResponseWriter, r *http.Request) {
			if !s.begin(w, r, 3) {
				<-r.Context().Done()
			}
		},
	} {
		for hit := range int32(9) {
			simulate(t, fmt.Sprint(name, " ", hit), func(t *testing.T, s *store) {
				var requests atomic.Int32
				s.follow(func(w http.ResponseWriter, r *http.Request) bool {
					if requests.Add(1) != hit+1 {
						return false
					}
					fail(s, w, r)
					return true
				})
				p := s.place(t)
				unlock, err := p.Lock(t.Context())
				must(t, err)
				defer unlock()
				must(t, p.Put(t.Context(), "f/1", []byte("content")))
				wantFile(t, p, "f/1", "content")
				wantList(t, p, "f/", "f/1")
				must(t, p.Remove(t.Context(), "f/1"))
				wantList(t, p, "f/")
			})
		}
	}
}

// outage makes the store answer 503 for a while.
func (s *store) outage(lasts time.Duration) {
	end := time.Now().Add(lasts)
	s.follow(func(w http.ResponseWriter, r *http.Request) bool {
		return time.Now().Before(end) && refuse(w, r, 503, "SlowDown", "Please reduce your request rate.")
	})
}

func TestOutage(t *testing.T) {
	simulate(t, "is outlasted, with the lock", func(t *testing.T, s *store) {
		s.outage(time.Minute)
		p := s.place(t)
		unlock, err := p.Lock(t.Context())
		must(t, err)
		defer unlock()
		s.outage(4 * time.Minute)
		must(t, p.Put(t.Context(), "file", nil))
		if _, err := s.place(t).Lock(t.Context()); !errors.Is(err, ErrLocked) {
			t.Fatalf("the lease was not renewed: %v", err)
		}
		const notice = "(SlowDown, HTTP 503); trying again"
		if n := len(s.notices); n < 5 || n > 12 || !strings.Contains(s.notices[0], notice) {
			t.Fatalf("the user was told %q", s.notices)
		}
	})
	simulate(t, "ends a run at last", func(t *testing.T, s *store) {
		p := s.place(t)
		s.outage(defaultRetryTimeout + time.Minute)
		wantError(t, p.Put(t.Context(), "file", nil), "giving up after 5m")
	})
	simulate(t, "can be interrupted", func(t *testing.T, s *store) {
		p := s.place(t)
		s.outage(time.Hour)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start := time.Now()
		err := p.Put(ctx, "file", nil)
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != time.Minute {
			t.Fatalf("%v after %v", err, time.Since(start))
		}
	})
}

func wantRange(t *testing.T, p Place, offset, length int64, want string) {
	t.Helper()
	if got, err := p.GetRange(t.Context(), "file", offset, length); err != nil || string(got) != want {
		t.Errorf("%d bytes at %d: got %q, %v, want %q", length, offset, got, err, want)
	}
}

func TestDownload(t *testing.T) {
	content := strings.Repeat("0123456789", 10)
	simulate(t, "goes on while it makes progress", func(t *testing.T, s *store) {
		p := s.place(t)
		must(t, p.Put(t.Context(), "file", []byte(content)))
		s.follow(func(w http.ResponseWriter, r *http.Request) bool {
			if !s.begin(w, r, 3) { // 34 stalls take longer than defaultRetryTimeout
				<-r.Context().Done()
			}
			return true
		})
		wantFile(t, p, "file", content)
		wantRange(t, p, 1, 98, content[1:99])
		wantRange(t, p, 95, 50, content[95:])
	})
	for _, next := range []string{strings.Repeat("new", 50), "new"} {
		simulate(t, "a range begins again", func(t *testing.T, s *store) {
			p := s.place(t)
			must(t, p.Put(t.Context(), "file", []byte(content)))
			s.follow(func(w http.ResponseWriter, r *http.Request) bool {
				s.follow(func(http.ResponseWriter, *http.Request) bool { return false })
				s.begin(w, r, 50)
				if err := p.Put(t.Context(), "file", []byte(next)); err != nil {
					t.Error(err)
				}
				panic(http.ErrAbortHandler)
			})
			wantRange(t, p, 1, 200, next[1:])
		})
	}
	for name, next := range map[string]string{
		"longer": strings.Repeat("new", 50), "shorter": "new", "without Range": content,
	} {
		simulate(t, "begins again: "+name, func(t *testing.T, s *store) {
			p := s.place(t)
			must(t, p.Put(t.Context(), "file", []byte(content)))
			s.follow(func(w http.ResponseWriter, r *http.Request) bool {
				s.follow(func(_ http.ResponseWriter, r *http.Request) bool {
					if next == content {
						r.Header.Del("Range")
					}
					return false
				})
				s.begin(w, r, 50)
				if err := p.Put(t.Context(), "file", []byte(next)); err != nil {
					t.Error(err)
				}
				panic(http.ErrAbortHandler)
			})
			wantFile(t, p, "file", next)
		})
	}
}

// slowly reads 8 kB a second.
type slowly struct{ io.ReadCloser }

func (s slowly) Read(p []byte) (int, error) {
	time.Sleep(time.Second)
	return s.ReadCloser.Read(p[:min(len(p), 8000)])
}

// A slow upload is no stalled one.
func TestSlowUpload(t *testing.T) {
	simulate(t, "", func(t *testing.T, s *store) {
		p := s.place(t)
		s.follow(func(_ http.ResponseWriter, r *http.Request) bool {
			r.Body = slowly{r.Body}
			return false
		})
		ctx, cancel := progress.WithTimeout(t.Context(), time.Minute) // half of what the upload takes
		defer cancel()
		must(t, p.Put(ctx, "file", make([]byte, 1<<20)))
	})
}

// A listing must be complete, or an error: files that seem to be missing lead to wrong conclusions.
func TestListing(t *testing.T) {
	simulate(t, "pages", func(t *testing.T, s *store) {
		p := s.place(t)
		names := []string{"f/1", "f/2", "f/3", "f/4", "f/5"}
		for _, name := range names {
			must(t, p.Put(t.Context(), name, nil))
		}
		s.follow(func(_ http.ResponseWriter, r *http.Request) bool {
			r.URL.RawQuery += "&max-keys=2"
			return false
		})
		wantList(t, p, "f/", names...)
	})
	for says, body := range map[string]string{
		"not a listing":      "",
		"only a part":        "<R><IsTruncated>true</IsTruncated></R>",
		"not in this folder": "<R><IsTruncated>false</IsTruncated><Contents><Key>other</Key></Contents></R>",
	} {
		simulate(t, says, func(t *testing.T, s *store) {
			p := s.place(t)
			s.follow(func(w http.ResponseWriter, _ *http.Request) bool { io.WriteString(w, body); return true })
			_, err := p.List(t.Context(), "f/")
			wantError(t, err, says)
		})
	}
}

func TestLease(t *testing.T) {
	simulate(t, "is renewed", func(t *testing.T, s *store) {
		unlock, err := s.place(t).Lock(t.Context())
		must(t, err)
		defer unlock()
		time.Sleep(3 * leaseLasts)
		if _, err := s.place(t).Lock(t.Context()); !errors.Is(err, ErrLocked) {
			t.Fatal(err)
		}
	})
	for _, finished := range []bool{false, true} {
		simulate(t, fmt.Sprint("is lost to a run that has finished: ", finished), func(t *testing.T, s *store) {
			first, second := s.place(t), s.place(t)
			ctx, stopRenewing := context.WithCancel(t.Context())
			unlockFirst, err := first.Lock(ctx)
			stopRenewing()
			must(t, err)
			time.Sleep(leaseLasts)
			unlockSecond, err := second.Lock(t.Context())
			must(t, err)
			if finished {
				unlockSecond()
			} else {
				defer unlockSecond()
			}
			for _, err := range []error{first.Put(t.Context(), "file", nil), first.Remove(t.Context(), "file")} {
				if !errors.Is(err, errLockLost) {
					t.Fatal(err)
				}
			}
			unlockFirst()
			if _, err := second.Get(t.Context(), lockName); !finished && err != nil {
				t.Fatalf("the first run has removed the lock of the second: %v", err)
			}
		})
	}
}

// A write must not count as done because a proxy has answered it with a page of its own.
func TestWebPageIsNoReceipt(t *testing.T) {
	for _, page := range []struct{ etag, requestID, body string }{
		{body: "<html>"},
		{etag: `"65f1a2b3-1f4"`, body: "<html>"},
		{etag: `"65f1a2b3-1f4"`, requestID: "1", body: "<html>"}, // the page itself is in a bucket
		{etag: `"65f1a2b3-0"`},
		{requestID: "1"}, // a gateway numbers all its answers, even if its handler has done nothing
	} {
		simulate(t, fmt.Sprint(page), func(t *testing.T, s *store) {
			p := s.place(t)
			must(t, p.Put(t.Context(), "file", []byte("old")))
			var swallowed atomic.Bool
			s.follow(func(w http.ResponseWriter, r *http.Request) bool {
				if r.Method != "PUT" || swallowed.Swap(true) {
					return false
				}
				io.Copy(io.Discard, r.Body)
				w.Header().Set("ETag", page.etag)
				w.Header().Set("X-Amz-Request-Id", page.requestID)
				io.WriteString(w, page.body)
				return true
			})
			must(t, p.Put(t.Context(), "file", []byte("new")))
			if data, err := p.Get(t.Context(), "file"); string(data) != "new" {
				t.Fatalf("the file has %q: %v", data, err)
			}
		})
	}
}

// If a proxy answers a DELETE with a web page, the file must still be removed.
func TestWebPageIsNoReceiptOfRemoval(t *testing.T) {
	simulate(t, "", func(t *testing.T, s *store) {
		p := s.place(t)
		must(t, errors.Join(p.Put(t.Context(), "file", nil), p.Put(t.Context(), "file2", nil)))
		var swallowed atomic.Bool
		s.follow(func(w http.ResponseWriter, r *http.Request) bool {
			if r.Method != "DELETE" {
				return false
			}
			if swallowed.Swap(true) { // some stores confirm with status 200
				s.s3.ServeHTTP(httptest.NewRecorder(), r)
			} else {
				io.WriteString(w, "<html>")
			}
			return true
		})
		must(t, p.Remove(t.Context(), "file"))
		if _, err := p.Get(t.Context(), "file"); !errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("the file is not gone: %v", err)
		}
	})
}

// Reading each upload back would double the traffic, also of a bucket whose ETags are no MD5 sums.
func TestReceiptIsNotReadBack(t *testing.T) {
	for _, header := range []string{"", "X-Amz-Server-Side-Encryption=aws:kms", "X-Amz-Server-Side-Encryption=AES256", "X-Amz-Request-Id=1"} {
		simulate(t, header, func(t *testing.T, s *store) {
			p := s.place(t)
			s.follow(func(w http.ResponseWriter, r *http.Request) bool {
				if r.Method != "PUT" {
					t.Errorf("%s follows the upload", r.Method)
					return false
				}
				name, value, hasOtherETag := strings.Cut(header, "=")
				if hasOtherETag {
					io.Copy(io.Discard, r.Body)
					w.Header().Set("ETag", `"0123456789abcdef0123456789abcdef"`)
					w.Header().Set(name, value)
				}
				return hasOtherETag
			})
			must(t, p.Put(t.Context(), "file", []byte("new")))
		})
	}
}

// If the keys may not read an upload back, the error must say so, and the upload must not be repeated.
func TestReadBackIsRefused(t *testing.T) {
	simulate(t, "", func(t *testing.T, s *store) {
		p := s.place(t)
		var uploads atomic.Int32
		s.follow(func(w http.ResponseWriter, r *http.Request) bool {
			if r.Method == "PUT" {
				uploads.Add(1)
				s.s3.ServeHTTP(httptest.NewRecorder(), r)
				return true
			}
			return !r.URL.Query().Has("prefix") && refuse(w, r, 403, "AccessDenied", "Access Denied.")
		})
		wantError(t, p.Put(t.Context(), "file", []byte("new")), "AccessDenied")
		if uploads.Load() != 1 {
			t.Errorf("%d uploads", uploads.Load())
		}
	})
}

// A host that begins with the bucket's name may be that of the bucket, or that of the store.
func TestBucketInHost(t *testing.T) {
	for name, ownsHost := range map[string]bool{"the bucket's": true, "the store's": false} {
		simulate(t, name, func(t *testing.T, s *store) {
			s.follow(func(w http.ResponseWriter, r *http.Request) bool {
				if r.Host != "bkt.store.invalid" {
					t.Errorf("a request for %s", r.Host)
				}
				if ownsHost {
					r.URL.Path = "/bkt" + r.URL.Path
				}
				return false
			})
			p, err := s.open(t, "bkt/p", "http://bkt.store.invalid")
			must(t, err)
			conforms(t, p)
		})
	}
}
