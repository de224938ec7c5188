package place

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/seaweedfs"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// seaweedFS runs a real S3 server. It has the buckets bkt and, with Object Lock, worm.
func seaweedFS(t *testing.T) (url string) {
	installed.Series(t, "4.18", "weed", "version")
	ctx := t.Context()
	server, err := seaweedfs.Open(ctx, t.TempDir())
	must(t, err)
	t.Cleanup(func() {
		must(t, server.Close())
		if t.Failed() {
			t.Logf("the log of SeaweedFS ends with\n%s", launch.Tail(server.Log()))
		}
	})
	client := server.Client()
	_, err = client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: aws.String("worm"), ObjectLockEnabledForBucket: aws.Bool(true)})
	must(t, err)
	_, err = client.PutObjectLockConfiguration(ctx, &s3.PutObjectLockConfigurationInput{
		Bucket: aws.String("worm"),
		ObjectLockConfiguration: &types.ObjectLockConfiguration{
			ObjectLockEnabled: types.ObjectLockEnabledEnabled,
			Rule: &types.ObjectLockRule{DefaultRetention: &types.DefaultRetention{
				Mode: types.ObjectLockRetentionModeCompliance, Days: aws.Int32(1),
			}},
		},
	})
	must(t, err)
	return server.URL()
}

// What works with the fake store must work with a real one, which checks signatures and rights.
func TestSeaweedFS_Slow(t *testing.T) {
	longtest.Slow(t)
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
	t.Run("parts", func(t *testing.T) {
		setenv(t, "AWS_ACCESS_KEY_ID=limited")
		p := open(t, "s3://bkt/own/ä +%&=", url)
		readsRanges(t, p)
		listsAfter(t, p)
	})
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
