package place

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/sqltests/installed"
)

const seaweedIdentities = `{"identities": [
	{"name": "admin", "credentials": [{"accessKey": "key", "secretKey": "secret"}], "actions": ["Admin"]},
	{"name": "limited", "credentials": [{"accessKey": "limited", "secretKey": "secret"}],
		"actions": ["Read:bkt/own/*", "Write:bkt/own/*", "List:bkt/own/*"]}]}`

// seaweedFS runs a real S3 server on loopback, without telemetry. It has the buckets bkt and, with Object Lock, worm.
func seaweedFS(t *testing.T) (url string) {
	installed.Series(t, "4.18", "weed", "version")
	listeners := []string{"s3.port", "s3.port.grpc", "master.port", "master.port.grpc",
		"volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc"}
	ports, err := port.Hold(len(listeners))
	must(t, err)
	cmd := exec.CommandContext(t.Context(), "weed", "-logtostderr", "server", "-dir=.",
		"-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
		"-master.volumeSizeLimitMB=64", "-volume.max=100", "-volume.minFreeSpace=0",
		"-s3", "-s3.config="+writeFile(t, seaweedIdentities), "-s3.port.iceberg=0")
	for i, name := range listeners {
		cmd.Args = append(cmd.Args, fmt.Sprintf("-%s=%d", name, ports.Port(i)))
	}
	var log bytes.Buffer
	cmd.Dir, cmd.Stdout, cmd.Stderr = t.TempDir(), &log, &log
	cmd.Env = []string{"HOME=" + cmd.Dir} // none of the user's own configuration
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // it is killed
		for i := range listeners {
			sockets, _ := filepath.Glob(filepath.Join(os.TempDir(), fmt.Sprintf("seaweedfs-*-%d.sock", ports.Port(i))))
			for _, name := range sockets {
				os.Remove(name)
			}
		}
		ports.Close()
		if t.Failed() {
			t.Logf("the log of SeaweedFS ends with\n%s", log.Bytes()[max(0, log.Len()-3000):])
		}
	})
	url = "http://" + ports.Addr(0)
	createBuckets(t, url)
	return url
}

// createBuckets waits for a server that is starting.
func createBuckets(t *testing.T, url string) {
	e, err := findEndpoint(t.Context(), url)
	must(t, err)
	b := &bucket{client: e.client(""), notify: func(string) {}}
	b.answered.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, name := range []string{"bkt", "worm"} {
		must(t, b.retry(ctx, name, func() error {
			in := &s3.CreateBucketInput{Bucket: &name, ObjectLockEnabledForBucket: aws.Bool(name == "worm")}
			_, err := b.client.CreateBucket(ctx, in)
			return err
		}))
	}
	_, err = b.client.PutObjectLockConfiguration(ctx, &s3.PutObjectLockConfigurationInput{
		Bucket: aws.String("worm"),
		ObjectLockConfiguration: &types.ObjectLockConfiguration{
			ObjectLockEnabled: types.ObjectLockEnabledEnabled,
			Rule: &types.ObjectLockRule{DefaultRetention: &types.DefaultRetention{
				Mode: types.ObjectLockRetentionModeCompliance, Days: aws.Int32(1),
			}},
		},
	})
	must(t, err)
}

// What works with the fake store must work with a real one, which checks signatures and rights.
func TestSeaweedFS(t *testing.T) {
	url := seaweedFS(t)
	for name, env := range map[string]string{
		"s3://bkt/plain": "", "s3://bkt/x//y": "", "s3://bkt/ä +%&=": "", "s3://worm/p": "",
		"s3://bkt/own": "AWS_ACCESS_KEY_ID=limited",
	} {
		t.Run(name, func(t *testing.T) {
			setenv(t, env)
			conforms(t, open(t, name, url))
			removes(t, open(t, name, url))
		})
	}
	t.Run("refusals", func(t *testing.T) {
		for _, c := range []struct{ name, env, says string }{
			{"s3://missing", "", "no such bucket"},
			{"s3://bkt/plain", "AWS_ACCESS_KEY_ID=limited", "AccessDenied"},
			{"s3://bkt/own", "AWS_SECRET_ACCESS_KEY=wrong", "SignatureDoesNotMatch"},
		} {
			setenv(t, c.env)
			_, err := Open(t.Context(), c.name, Options{Endpoint: url})
			wantError(t, err, c.says)
		}
	})
	t.Run("a large file", func(t *testing.T) {
		p, large := open(t, "s3://bkt/large", url), strings.Repeat("0123456789", 1<<20)
		must(t, p.Put(t.Context(), "file", []byte(large)))
		wantFile(t, p, "file", large)
	})
}
