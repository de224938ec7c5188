package place

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/logging"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// endpoint is an S3 store, and how to talk to it.
type endpoint struct {
	retryTimeout time.Duration // as in Options
	config       aws.Config    // the region, the credentials and the HTTP client
	url          *url.URL      // nil for Amazon's public hosts, of which the region selects one
	bucketInHost bool          // requests name the bucket in front of the host of url, and not in the path
}

// defaultRegion is what stores without regions expect.
const defaultRegion = "us-east-1"

var (
	// amazonHost matches all hosts of Amazon S3, and not a store that runs behind Amazon's load balancer.
	amazonHost = regexp.MustCompile(`(^|\.)s3[.-](.*\.)?amazonaws\.com(\.cn)?$`)
	// amazonPublicHost matches Amazon's hosts except those for FIPS, IPv6 and private networks.
	amazonPublicHost = regexp.MustCompile(`^s3([.-][a-z]{2}(-[a-z]+)+-\d+)?\.amazonaws\.com(\.cn)?$`)
	// regionInHost finds the region in s3.eu-central-1.amazonaws.com, s3.us-west-004.backblazeb2.com and the like.
	regionInHost = regexp.MustCompile(`(?:^|\.)s3(?:-fips)?(?:\.dualstack)?[.-]([a-z]{2}(?:-[a-z]+)+-\d+)\.`)
)

// findEndpoint combines the flag --endpoint, the variables and the profile. It sends no request.
func findEndpoint(ctx context.Context, flag string) (e endpoint, err error) {
	if e.config, err = loadConfig(ctx, flag, ""); err != nil {
		return e, err
	}
	address := cmp.Or(flag, aws.ToString(s3.NewFromConfig(e.config).Options().BaseEndpoint))
	if address == "" {
		if e.config.Region == "" {
			return e, errors.New("s3:// needs --endpoint or AWS_ENDPOINT_URL with the address of the store, " +
				"or AWS_REGION for Amazon S3")
		}
		return e, nil
	}
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return e, fmt.Errorf("s3:// needs --endpoint or AWS_ENDPOINT_URL with a URL such as https://s3.example.com, "+
			"and not %q", address[strings.LastIndex(address, "@")+1:]) // the message must not show a password
	}
	if u.Scheme != "https" || !amazonPublicHost.MatchString(u.Host) {
		e.url = &url.URL{Scheme: u.Scheme, Host: u.Host, Path: strings.TrimRight(u.Path, "/")}
	}
	if region := regionFor(u.Hostname(), e.config.Region); region != e.config.Region {
		e.config, err = loadConfig(ctx, flag, region) // the sources of credentials need the region too
	}
	return e, err
}

// regionFor chooses between the region in the name of a host and that of the variables or the profile.
func regionFor(host, configured string) string {
	named := ""
	if m := regionInHost.FindStringSubmatch(host); m != nil {
		named = m[1]
	}
	if amazonHost.MatchString(host) {
		return cmp.Or(named, configured, defaultRegion)
	}
	// A region in the host name of a provider other than Amazon may be misleading.
	return cmp.Or(os.Getenv("AWS_REGION"), named, configured, defaultRegion)
}

// renewalLead is how long before their expiry temporary keys are renewed. By default, the SDK renews the keys of a
// credential_process only after they have expired. It pauses for 60 seconds or more after a failed renewal, so a lead of
// one minute would allow no second attempt.
const renewalLead = 5 * time.Minute

// loadConfig reads the environment variables and the AWS profile. If the parameter region is not empty, it overrides
// the region that they name.
func loadConfig(ctx context.Context, flag, region string) (aws.Config, error) {
	client := awshttp.NewBuildableClient().WithReadTimeout(stallLimit).WithTransportOptions(func(t *http.Transport) {
		t.DisableCompression = true
		t.ForceAttemptHTTP2 = false // HTTP/2 would send the next attempt over the connection that has stalled
	})
	options := []func(*config.LoadOptions) error{
		config.WithRegion(region), config.WithHTTPClient(client), config.WithLogger(logging.Nop{}),
		config.WithCredentialsCacheOptions(func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = renewalLead }),
	}
	c, err := config.LoadDefaultConfig(ctx, options...)
	if _, missing := errors.AsType[config.SharedConfigProfileNotExistError](err); missing && needsNoProfile(flag) {
		if err = os.Unsetenv("AWS_PROFILE"); err == nil {
			c, err = config.LoadDefaultConfig(ctx, options...)
		}
	}
	if err != nil {
		return c, fmt.Errorf("cannot load the AWS configuration: %w", err)
	}
	return c, nil
}

// needsNoProfile reports whether the keys and the store are known without the profile.
func needsNoProfile(flag string) bool {
	env, err := config.NewEnvConfig()
	return err == nil && env.Credentials.HasKeys() && cmp.Or(flag, env.BaseEndpoint) != ""
}

func (e endpoint) String() string {
	if e.url == nil {
		return "Amazon S3 in " + e.config.Region
	}
	return e.url.String()
}

// withoutBucket returns the store's endpoint, if e has the form https://BUCKET.HOST.
func (e endpoint) withoutBucket(bucket string) (_ endpoint, ok bool) {
	if e.url == nil {
		return e, false
	}
	e.url, e.bucketInHost = new(*e.url), true
	e.url.Host, ok = strings.CutPrefix(e.url.Host, bucket+".")
	return e, ok
}

// client returns a client that makes one attempt for each call, and uses only what all stores understand.
func (e endpoint) client(bucket string) *s3.Client {
	return s3.NewFromConfig(e.config, func(o *s3.Options) {
		o.BaseEndpoint = nil
		if e.url != nil {
			base := *e.url
			if base.Path == "/"+bucket { // the bucket's own URL, as some providers show it
				base.Path = ""
			}
			o.BaseEndpoint = aws.String(base.String())
			o.UsePathStyle = !e.bucketInHost && !amazonHost.MatchString(base.Host) && !strings.HasSuffix(base.Host, ".aliyuncs.com")
			o.EndpointOptions.UseFIPSEndpoint = aws.FIPSEndpointStateDisabled
			o.EndpointOptions.UseDualStackEndpoint = aws.DualStackEndpointStateDisabled
		}
		if c, ok := o.HTTPClient.(*awshttp.BuildableClient); ok {
			c = c.WithTransportOptions(func(t *http.Transport) { t.MaxIdleConnsPerHost = t.MaxIdleConns }) // scans that read ahead need many connections
			// A read timeout suits the sources of credentials, but would end long uploads.
			o.HTTPClient = c.WithReadTimeout(0)
		}
		o.HTTPClient = stallGuard{o.HTTPClient}
		o.Retryer, o.RetryMaxAttempts = aws.NopRetryer{}, 0
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired // put sends Content-MD5
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
		o.ContinueHeaderThresholdBytes = -1
		o.APIOptions = append(o.APIOptions, func(stack *middleware.Stack) error {
			step := middleware.FinalizeMiddlewareFunc("Plain", plain)
			return stack.Finalize.Insert(step, "Signing", middleware.Before)
		})
	})
}

// plain removes two additions of the SDK before a request is signed. Proxies rewrite Accept-Encoding, which breaks
// the signature, and x-id is no parameter of S3's protocol.
func plain(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (
	middleware.FinalizeOutput, middleware.Metadata, error,
) {
	if r, ok := in.Request.(*smithyhttp.Request); ok {
		r.Header.Del("Accept-Encoding")
		query := r.URL.Query()
		query.Del("x-id")
		r.URL.RawQuery = query.Encode()
	}
	return next.HandleFinalize(ctx, in)
}

var expecting = regexp.MustCompile(`expecting '([\w-]+)'`)

// expectedRegion is the region that a store asks for with an error, or "".
func expectedRegion(err error) string {
	a := answerOf(err)
	if region := a.header.Get("X-Amz-Bucket-Region"); region != "" {
		return region
	}
	if a.code != "AuthorizationHeaderMalformed" && a.code != "InvalidRegionName" {
		return ""
	}
	if m := expecting.FindStringSubmatch(a.message); m != nil {
		return m[1]
	}
	return defaultRegion
}
