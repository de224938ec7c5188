// Package seaweedfs runs a real S3 server on loopback, for tests, tools and walle bench. It needs the program weed
// on the PATH. A Proxy in front of the Server counts, delays and breaks requests.
//
// It has no tests of its own. To test it: go test ./archive/place
package seaweedfs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/port"
)

// Bucket is the bucket that a new server has.
const Bucket = "bkt"

// identities has two credentials: those of Env, which may do everything, and others that are limited to a prefix.
const identities = `{"identities": [
	{"name": "admin", "credentials": [{"accessKey": "key", "secretKey": "secret"}], "actions": ["Admin"]},
	{"name": "limited", "credentials": [{"accessKey": "limited", "secretKey": "secret"}],
		"actions": ["Read:bkt/own/*", "Write:bkt/own/*", "List:bkt/own/*"]}]}`

// Env returns the variables with which a process uses the server's key, and none of the user's AWS configuration.
func Env() []string {
	return []string{
		"AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret", "AWS_SESSION_TOKEN=", "AWS_PROFILE=", "NO_PROXY=*",
		"AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull, "AWS_EC2_METADATA_DISABLED=true",
	}
}

// listeners are the flags of the server's ports. The first is that of S3.
var listeners = [...]string{
	"s3.port", "s3.port.grpc", "master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc",
}

// startTimeout limits the wait until the server stores objects.
const startTimeout = 2 * time.Minute

// Server is a SeaweedFS process without telemetry. Only one goroutine at a time may start and kill it.
type Server struct {
	dir     string
	ports   *port.Block
	process *launch.Process // the last one that was started, or nil
}

// Open starts a server that keeps its data and its log in dir.
func Open(ctx context.Context, dir string) (*Server, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(dir, "identities.json"), []byte(identities), 0o600); err != nil {
		return nil, err
	}
	ports, err := port.Hold(len(listeners))
	if err != nil {
		return nil, err
	}
	s := &Server{dir: dir, ports: ports}
	if err := s.Start(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("run SeaweedFS: %w", err), s.Close())
	}
	return s, nil
}

// URL returns the server's endpoint.
func (s *Server) URL() string { return "http://" + s.ports.Addr(0) }

// Log returns the path of the server's log.
func (s *Server) Log() string { return filepath.Join(s.dir, "weed.log") }

// Start starts a server that was killed, and returns once it stores objects.
func (s *Server) Start(ctx context.Context) (err error) {
	cmd := exec.Command("weed", "-logtostderr", "server", "-dir=.",
		"-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
		"-master.volumeSizeLimitMB=1024", "-volume.max=1000", "-volume.minFreeSpace=0",
		"-s3", "-s3.config=identities.json", "-s3.port.iceberg=0")
	for i, name := range listeners {
		cmd.Args = append(cmd.Args, fmt.Sprintf("-%s=%d", name, s.ports.Port(i)))
	}
	cmd.Dir, cmd.Env = s.dir, []string{"HOME=" + s.dir} // none of the user's own configuration
	if s.process, err = launch.Start(cmd, s.Log()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	client := s.Client()
	return s.process.Await(ctx, func(ctx context.Context) error {
		bucket, key := aws.String(Bucket), aws.String("started")
		_, _ = client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: bucket}) // it may exist
		_, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: key, Body: strings.NewReader("yes")})
		return err
	})
}

// Client returns a client that may do everything, and makes one attempt for each call.
func (s *Server) Client() *s3.Client {
	return s3.New(s3.Options{
		BaseEndpoint: aws.String(s.URL()), UsePathStyle: true, Region: "us-east-1", Retryer: aws.NopRetryer{},
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: "key", SecretAccessKey: "secret"}, nil
		}),
	})
}

// Kill ends the process like a crash.
func (s *Server) Kill() {
	if s.process != nil {
		s.process.Kill()
	}
	for i := range listeners {
		sockets, _ := filepath.Glob(filepath.Join(os.TempDir(), fmt.Sprintf("seaweedfs-*-%d.sock", s.ports.Port(i))))
		for _, name := range sockets {
			_ = os.Remove(name) // it is only clutter
		}
	}
}

// Close kills the server and frees its ports. Its directory stays.
func (s *Server) Close() error {
	s.Kill()
	return s.ports.Close()
}
