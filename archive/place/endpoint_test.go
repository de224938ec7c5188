package place

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// setenv sets variables, given as "NAME=value NAME=value".
func setenv(t *testing.T, variables string) {
	for v := range strings.FieldsSeq(variables) {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
}

func writeFile(t *testing.T, content string) (name string) {
	name = filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(name, []byte(content), 0o600))
	return name
}

// signedWith returns the access key and the region in the signature of a request.
func signedWith(r *http.Request) (key, region string) {
	_, scope, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	parts := append(strings.Split(scope, "/"), "", "")
	return parts[0], parts[2]
}

// Requests must go to the store that the user means, signed for its region. None leaves the process: see store.open.
func TestEndpointAndRegion(t *testing.T) {
	const profile = "[default]\nregion = eu-west-3\n[profile own]\nendpoint_url = http://own.test\n"
	for _, c := range []struct{ flag, env, profile, want string }{
		{"http://s.test:9000", "", "", "s.test:9000/bkt us-east-1"},
		{"http://s.test/", "AWS_REGION=a AWS_DEFAULT_REGION=b", profile, "s.test/bkt a"},
		{"http://s.test", "AWS_DEFAULT_REGION=b", profile, "s.test/bkt b"},
		{"http://s.test", "", profile, "s.test/bkt eu-west-3"},
		{"http://s.test/storage/v1/s3/", "", "", "s.test/storage/v1/s3/bkt us-east-1"},
		{"https://u:p@s.test/bkt?x", "", "", "s.test/bkt us-east-1"},
		{"http://s.test", "AWS_ENDPOINT_URL=http://all.test AWS_USE_FIPS_ENDPOINT=true", "", "s.test/bkt us-east-1"},
		{"http://s.test", "AWS_PROFILE=missing", "", "s.test/bkt us-east-1"},
		{"", "AWS_ENDPOINT_URL=http://all.test AWS_PROFILE=own", profile, "all.test/bkt us-east-1"},
		{"", "AWS_ENDPOINT_URL=http://all.test AWS_ENDPOINT_URL_S3=http://s.test", "", "s.test/bkt us-east-1"},
		{"", "AWS_PROFILE=own", profile, "own.test/bkt us-east-1"},
		{"https://s3.us-west-004.store.test", "", profile, "s3.us-west-004.store.test/bkt us-west-004"},
		{"https://s3.us-west-004.store.test", "AWS_REGION=a", "", "s3.us-west-004.store.test/bkt a"},
		{"", "", profile, "bkt.s3.eu-west-3.amazonaws.com/ eu-west-3"},
		{"https://s3.amazonaws.com", "AWS_REGION=eu-west-1", "", "bkt.s3.eu-west-1.amazonaws.com/ eu-west-1"},
		{"https://s3-eu-west-1.amazonaws.com", "AWS_REGION=us-east-2", "", "bkt.s3.eu-west-1.amazonaws.com/ eu-west-1"},
		{"https://s3-fips.us-east-2.amazonaws.com", "", "", "bkt.s3-fips.us-east-2.amazonaws.com/ us-east-2"},
		{"http://own.us-east-2.elb.amazonaws.com", "", "", "own.us-east-2.elb.amazonaws.com/bkt us-east-1"},
		{"https://oss-cn-beijing.aliyuncs.com", "", "", "bkt.oss-cn-beijing.aliyuncs.com/ us-east-1"},
	} {
		simulate(t, "", func(t *testing.T, s *store) {
			setenv(t, c.env)
			t.Setenv("AWS_CONFIG_FILE", writeFile(t, c.profile))
			var got string
			s.follow(func(_ http.ResponseWriter, r *http.Request) bool {
				_, region := signedWith(r)
				got, r.URL.Path = r.Host+r.URL.Path+" "+region, "/bkt"
				return false
			})
			if _, err := s.open(t, "bkt/p", c.flag); err != nil || got != c.want {
				t.Errorf("%+v: got %s, %v", c, got, err)
			}
		})
	}
}

// A store that names the right region must be believed.
func TestWrongRegion(t *testing.T) {
	t.Setenv("AWS_REGION", "eu-west-1")
	for region, wrong := range map[string]rule{
		"ap-south-1": func(w http.ResponseWriter, r *http.Request) bool {
			w.Header().Set("X-Amz-Bucket-Region", "ap-south-1")
			return refuse(w, r, 301, "PermanentRedirect", "")
		},
		"home": func(w http.ResponseWriter, r *http.Request) bool {
			return refuse(w, r, 400, "AuthorizationHeaderMalformed", "the region is wrong; expecting 'home'")
		},
		defaultRegion: func(w http.ResponseWriter, r *http.Request) bool {
			return refuse(w, r, 400, "AuthorizationHeaderMalformed", "")
		},
	} {
		simulate(t, region, func(t *testing.T, s *store) {
			s.follow(func(w http.ResponseWriter, r *http.Request) bool {
				_, signed := signedWith(r)
				return signed != region && wrong(w, r)
			})
			conforms(t, s.place(t))
		})
	}
}

// A wrong clock must not end a run: requests are then signed with the store's time.
func TestClockSkew(t *testing.T) {
	s := newStore(t)
	s.follow(func(w http.ResponseWriter, r *http.Request) bool {
		now := time.Now().Add(10 * time.Minute).UTC()
		w.Header().Set("Date", now.Format(http.TimeFormat))
		signed, _ := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date"))
		return now.Sub(signed).Abs() > 5*time.Minute && refuse(w, r, 403, "RequestTimeTooSkewed", "")
	})
	conforms(t, s.place(t))
}

// A store that cannot be used must be refused at once, with the reason.
func TestBadBuckets(t *testing.T) {
	refuses := func(w http.ResponseWriter, r *http.Request) bool {
		return refuse(w, r, 403, "InvalidAccessKeyId", "no\u009b\nkey")
	}
	webPage := func(w http.ResponseWriter, _ *http.Request) bool { io.WriteString(w, "<html></html>"); return true }
	hangsUp := func(http.ResponseWriter, *http.Request) bool { panic(http.ErrAbortHandler) }
	for _, c := range []struct {
		address, flag, env string
		rule               rule
		says               string
	}{
		{"bkt", loopback, "AWS_ACCESS_KEY_ID=", nil, "there are no keys"},
		{"bkt", loopback, "AWS_ACCESS_KEY_ID= AWS_PROFILE=missing", nil, "profile, missing"},
		{"bkt", loopback, "AWS_CA_BUNDLE=missing.pem", nil, "missing.pem"},
		{"bkt", loopback, "", refuses, `refuses the keys, at ` + loopback + `: no\u009b\nkey (InvalidAccessKeyId`},
		{"bkt", loopback, "", webPage, "not a listing of S3, at " + loopback},
		{"bkt", loopback, "", hangsUp, "EOF, at " + loopback},
		{"other", loopback, "", nil, "there is no such bucket"},
		{"", loopback, "", nil, "valid bucket name"},
		{"key:hidden@bkt", loopback, "", nil, "valid bucket name"},
		{"bkt", "", "", nil, "needs --endpoint"},
		{"bkt", "key:hidden@127.0.0.1:1", "", nil, "needs --endpoint"},
	} {
		simulate(t, c.says, func(t *testing.T, s *store) {
			setenv(t, c.env)
			s.follow(c.rule)
			start := time.Now()
			_, err := s.open(t, c.address, c.flag)
			wantError(t, err, c.says)
			if strings.Contains(err.Error(), "hidden") || time.Since(start) > time.Second {
				t.Errorf("%v, after %v", err, time.Since(start))
			}
		})
	}
}

// A store with a private CA must be trusted with AWS_CA_BUNDLE, and only with it.
func TestCABundle(t *testing.T) {
	server := httptest.NewUnstartedServer(newStore(t))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	_, err := Open(t.Context(), "s3://bkt", Options{Endpoint: server.URL})
	wantError(t, err, "certificate")
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	t.Setenv("AWS_CA_BUNDLE", writeFile(t, string(ca)))
	conforms(t, open(t, "s3://bkt", server.URL))
}

// issuer stands for STS and the metadata services of instances and containers. Its keys expire so soon that they
// are due for renewal at once, while there is still time to repeat a failed renewal. Each has a new number.
func issuer(t *testing.T) (url string) {
	var issued atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		expires := time.Now().Add(4 * time.Minute).UTC().Format(time.RFC3339)
		switch {
		case r.FormValue("WebIdentityToken") == "valid":
			fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
				<AccessKeyId>web%d</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>
				<Expiration>%s</Expiration>
				</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
				issued.Add(1), expires)
		case r.Method == "POST":
			w.WriteHeader(http.StatusBadRequest)
			io.WriteString(w, "<ErrorResponse><Error><Code>InvalidIdentityToken</Code></Error></ErrorResponse>")
		case r.URL.Path == "/latest/api/token":
			w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "300")
			io.WriteString(w, "token")
		case strings.HasSuffix(r.URL.Path, "/security-credentials/"):
			io.WriteString(w, "instance")
		default:
			fmt.Fprintf(w, `{"Code": "Success", "AccessKeyId": "%s%d", "SecretAccessKey": "s", "Token": "t",
				"Expiration": %q}`, filepath.Base(r.URL.Path), issued.Add(1), expires)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// Credentials must be found where other programs find them, and be renewed during a run.
func TestCredentials(t *testing.T) {
	mock := issuer(t)
	setenv(t, "AWS_ACCESS_KEY_ID= AWS_SECRET_ACCESS_KEY=")
	t.Setenv("AWS_ENDPOINT_URL_STS", mock)
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", mock)
	const profile = "[own]\naws_access_key_id = profile\naws_secret_access_key = s\n"
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", writeFile(t, profile))
	const web = "AWS_ROLE_ARN=arn:aws:iam::1:role/backup AWS_WEB_IDENTITY_TOKEN_FILE="
	process := writeFile(t, fmt.Sprintf(`echo '{"Version": 1, "AccessKeyId": "process'$$'", "SecretAccessKey": "s", "Expiration": %q}'`,
		time.Now().Add(4*time.Minute).UTC().Format(time.RFC3339)))
	s := newStore(t)
	server := httptest.NewServer(s)
	defer server.Close()
	for _, c := range []struct {
		key, env string
		expires  bool
	}{
		{"variable", "AWS_ACCESS_KEY=variable AWS_SECRET_KEY=s AWS_PROFILE=own", false},
		{"profile", "AWS_PROFILE=own", false},
		{"process", "AWS_CONFIG_FILE=" + writeFile(t, "[default]\ncredential_process = sh "+process), true},
		{"web", web + writeFile(t, "valid"), true},
		{"container", "AWS_CONTAINER_CREDENTIALS_FULL_URI=" + mock + "/container", true},
		{"instance", "AWS_EC2_METADATA_DISABLED=false", true},
	} {
		t.Run(c.key, func(t *testing.T) {
			setenv(t, c.env)
			keys := make(chan string, 2)
			s.follow(func(_ http.ResponseWriter, r *http.Request) bool {
				key, _ := signedWith(r)
				keys <- key
				return false
			})
			wantList(t, open(t, "s3://bkt", server.URL), "")
			if first, second := <-keys, <-keys; !strings.HasPrefix(second, c.key) || (first != second) != c.expires {
				t.Errorf("signed with %s, then with %s", first, second)
			}
		})
	}
	setenv(t, web+writeFile(t, "invalid"))
	t.Setenv("AWS_MAX_ATTEMPTS", "1")
	_, err := Open(t.Context(), "s3://bkt", Options{Endpoint: server.URL})
	wantError(t, err, "cannot get credentials: (InvalidIdentityToken")
}
