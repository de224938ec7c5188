package place

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/walle-log/walle/internal/progress"
)

// bucket is a place in a store with the protocol of S3. It needs no rights outside its prefix.
type bucket struct {
	client       *s3.Client
	name         string
	prefix       string // the prefix of all keys; it is "" or ends with a slash
	notify       func(string)
	retryTimeout time.Duration

	answered atomic.Bool               // the store has answered a request, if only with an error
	lease    atomic.Pointer[lease]     // nil unless the place is locked
	noticed  atomic.Pointer[time.Time] // when the user last heard of a failure
}

var bucketName = regexp.MustCompile(`^[A-Za-z0-9][\w.:-]+[A-Za-z0-9]$`)

// openBucket opens BUCKET[/PREFIX].
func openBucket(ctx context.Context, address string, e endpoint, notify func(string)) (Place, error) {
	name, prefix, _ := strings.Cut(address, "/")
	if !bucketName.MatchString(name) {
		return nil, errors.New("s3:// is not followed by a valid bucket name. The form is s3://BUCKET/PREFIX")
	}
	if notify == nil {
		notify = func(string) {}
	}
	b := &bucket{name: name, prefix: asFolder(path.Clean("/" + prefix)), notify: notify, retryTimeout: cmp.Or(e.retryTimeout, defaultRetryTimeout)}
	if err := b.findCredentials(ctx, e); err != nil {
		return nil, err
	}
	if err := b.connect(ctx, e, asFolder(prefix)); err != nil {
		return nil, err
	}
	return b, nil
}

func asFolder(prefix string) string { return strings.TrimPrefix(strings.Trim(prefix, "/")+"/", "/") }

// findCredentials fetches the first credentials. The client renews them before they expire.
func (b *bucket) findCredentials(ctx context.Context, e endpoint) error {
	defer b.answered.Store(false) // any answer so far came from the source of credentials, not from the store
	return b.retry(ctx, "", func() error {
		_, err := e.config.Credentials.Retrieve(ctx)
		switch a := answerOf(err); {
		case err == nil || a.status != 0 && transient(err):
			return err
		case a.code != "":
			return final{fmt.Errorf("%s: cannot get credentials: %s", b, describe(err))}
		}
		return final{fmt.Errorf("%s: there are no keys for the store. Set AWS_ACCESS_KEY_ID and "+
			"AWS_SECRET_ACCESS_KEY, or AWS_PROFILE (%s)", b, describe(err))}
	})
}

// connect makes the client, and checks that it can list the place.
//
// Stores that keep objects as files turn a//b into a/b in some requests and not in others, so b.prefix is clean.
// The prefix as it was typed is used only if the store has keys with exactly that prefix.
func (b *bucket) connect(ctx context.Context, e endpoint, typed string) error {
	err := b.reach(ctx, e)
	// The endpoint may be the bucket's own URL. But a store's host may also happen to begin with the name of a bucket.
	if store, ok := e.withoutBucket(b.name); ok && err != nil {
		first := b.client
		if b.reach(ctx, store) == nil {
			err = nil
		} else {
			b.client = first
		}
	}
	if typed != b.prefix && b.answered.Load() {
		key, err := b.firstKey(ctx, typed)
		if strings.HasPrefix(key, typed) {
			b.prefix = typed
			return nil
		}
		if err != nil && transient(err) {
			return err
		}
	}
	switch a := answerOf(err); {
	case err == nil:
		return nil
	case a.code == "NoSuchBucket":
		return fmt.Errorf("%s: there is no such bucket at %s", b, e)
	case a.status == http.StatusForbidden:
		return fmt.Errorf("%s: the store refuses the keys, at %s: %s", b, e, describe(err))
	}
	return fmt.Errorf("%w, at %s", err, e)
}

// reach makes a client for the region that the store asks for, and lists the place with it.
func (b *bucket) reach(ctx context.Context, e endpoint) error {
	b.client = e.client(b.name)
	_, err := b.firstKey(ctx, b.prefix)
	if region := expectedRegion(err); region != "" && region != e.config.Region {
		e.config.Region = region
		b.client = e.client(b.name)
		_, err = b.firstKey(ctx, b.prefix)
	}
	return err
}

func (b *bucket) String() string { return "s3://" + b.name + "/" + b.prefix }

func (b *bucket) Put(ctx context.Context, name string, data []byte) error {
	return b.change(ctx, name, func() error { return b.put(ctx, name, data, condition{}) })
}

// condition is a precondition that a write places on the file that it replaces. The zero value is no precondition.
type condition struct{ ifMatch, ifNoneMatch *string }

// put makes one attempt to upload a file. Content-MD5 is the checksum that all stores know, and Object Lock requires
// one. That header is signed, so the body needs no second hash, which the SDK would compute without TLS.
func (b *bucket) put(ctx context.Context, name string, data []byte, c condition) error {
	sum := md5.Sum(data)
	out, err := b.client.PutObject(ctx, &s3.PutObjectInput{
		Bucket: &b.name, Key: aws.String(b.prefix + name), Body: bytes.NewReader(data),
		IfMatch: c.ifMatch, IfNoneMatch: c.ifNoneMatch,
		ContentMD5: aws.String(base64.StdEncoding.EncodeToString(sum[:])),
	}, s3.WithAPIOptions(v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware))
	if err == nil && !isReceipt(out, sum) {
		return b.readBack(ctx, name, data)
	}
	return err
}

// isReceipt reports whether the answer to an upload surely comes from the store. The SDK takes any status 200 for a
// success, even a proxy's maintenance page, and web servers give such a page an ETag too. S3 answers without a body,
// and its ETag is usually the MD5 of the upload. Some kinds of encryption and of buckets have other ETags. Then the
// answer must be known to be empty, and have a header that only S3 sends. Such a header is not enough without an ETag,
// because a gateway may add it to all its answers.
func isReceipt(out *s3.PutObjectOutput, sum [md5.Size]byte) bool {
	length := responseOf(out.ResultMetadata).ContentLength // -1 if it is not known
	etag := strings.Trim(aws.ToString(out.ETag), `"`)
	if strings.EqualFold(etag, hex.EncodeToString(sum[:])) {
		return length <= 0
	}
	requestID, _ := awsmiddleware.GetRequestIDMetadata(out.ResultMetadata)
	return etag != "" && length == 0 && (requestID != "" || out.ServerSideEncryption != "")
}

// responseOf returns the HTTP response of a call that has succeeded.
func responseOf(answer middleware.Metadata) *smithyhttp.Response {
	return awsmiddleware.GetRawResponse(answer).(*smithyhttp.Response)
}

// readBack reads a file back to check an upload, when the answer to the upload may not have come from the store: see
// isReceipt.
func (b *bucket) readBack(ctx context.Context, name string, data []byte) error {
	var d download
	err := b.orMissing(ctx, name, b.fetch(ctx, name, &d))
	switch isMissing := errors.Is(err, fs.ErrNotExist) || answerOf(err).status == http.StatusNotFound; {
	case err != nil && !isMissing:
		return fmt.Errorf("the answer is not a receipt of S3, and the file cannot be read back: %w", err)
	case isMissing || !bytes.Equal(d.data.Bytes(), data):
		return errors.New("the answer is not a receipt of S3, and the store lacks the upload")
	}
	return nil
}

func (b *bucket) Remove(ctx context.Context, name string) error {
	return b.change(ctx, name, func() error { return b.remove(ctx, name) })
}

// remove makes one attempt to delete a file. S3 confirms that with status 204. Another status of success may be that of
// a proxy's web page, so remove then checks that the file is gone.
func (b *bucket) remove(ctx context.Context, name string) error {
	key := b.prefix + name
	out, err := b.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &b.name, Key: &key})
	if answerOf(err).code == "NoSuchKey" {
		return nil
	}
	if err != nil || responseOf(out.ResultMetadata).StatusCode == http.StatusNoContent {
		return err
	}
	if first, err := b.firstKey(ctx, key); err != nil || first != key {
		return err
	}
	return errors.New("the answer is not a receipt of S3, and the file is still there")
}

// change is like retry, but for an operation that writes. An outage can outlast the lease, so each attempt checks the
// lease.
func (b *bucket) change(ctx context.Context, name string, attempt func() error) error {
	return b.retry(ctx, name, func() error {
		if l := b.lease.Load(); l != nil {
			if err := l.ensure(ctx); err != nil {
				return err
			}
		}
		return attempt()
	})
}

func (b *bucket) Get(ctx context.Context, name string) ([]byte, error) {
	var d download
	if err := b.get(ctx, name, &d); err != nil {
		return nil, err
	}
	return d.data.Bytes(), nil
}

func (b *bucket) get(ctx context.Context, name string, d *download) error {
	return b.orMissing(ctx, name, b.retry(ctx, name, func() error { return b.fetch(ctx, name, d) }))
}

// orMissing returns the error of a download, or fs.ErrNotExist if that is its true cause.
func (b *bucket) orMissing(ctx context.Context, name string, err error) error {
	if answerOf(err).status == http.StatusForbidden {
		// If the credentials may not list the whole bucket, a store may answer 403 instead of "no such key".
		if key, failed := b.firstKey(ctx, b.prefix+name); failed == nil && key != b.prefix+name {
			err = b.failed(name, fs.ErrNotExist)
		}
	}
	return err
}

// download is what has arrived of a file.
type download struct {
	data     bytes.Buffer
	etag     string // the version of the file that data is from
	furthest int    // the most that data has held
}

var errChanged = errors.New("the download cannot be resumed")

// fetch makes one attempt to get the rest of a file. It never joins parts of different versions.
func (b *bucket) fetch(ctx context.Context, name string, d *download) error {
	in := &s3.GetObjectInput{Bucket: &b.name, Key: aws.String(b.prefix + name)}
	if d.data.Len() > 0 && d.etag != "" {
		in.Range = aws.String(fmt.Sprintf("bytes=%d-", d.data.Len()))
	}
	out, err := b.client.GetObject(ctx, in)
	if answerOf(err).status == http.StatusRequestedRangeNotSatisfiable {
		d.data.Reset()
		return errChanged
	}
	if err != nil {
		return err
	}
	defer out.Body.Close()
	switch etag := aws.ToString(out.ETag); {
	case out.ContentRange == nil: // the whole file
		d.data.Reset()
		d.etag = etag
	case etag != d.etag || !strings.HasPrefix(*out.ContentRange, fmt.Sprintf("bytes %d-", d.data.Len())):
		d.data.Reset()
		return errChanged
	}
	_, err = d.data.ReadFrom(out.Body)
	return d.outcome(err)
}

// outcome returns the error of an attempt, wrapped in progressed if the attempt got further than all earlier ones.
func (d *download) outcome(err error) error {
	if err != nil && d.data.Len() > d.furthest {
		d.furthest = d.data.Len()
		return progressed{err}
	}
	return err
}

func (b *bucket) List(ctx context.Context, folder string) ([]File, error) {
	return b.list(ctx, nameRange{folder: folder})
}

// list returns the files that the store lists for a range. The result may include files outside the range.
func (b *bucket) list(ctx context.Context, names nameRange) (files []File, err error) {
	folder := names.folder
	in := s3.ListObjectsV2Input{Prefix: aws.String(b.prefix + folder)}
	if names.after != "" {
		in.StartAfter = aws.String(*in.Prefix + names.after)
	}
	for {
		page, err := b.page(ctx, folder, in)
		if err != nil {
			return nil, err
		}
		for _, object := range page.Contents {
			key := aws.ToString(object.Key)
			if !strings.HasPrefix(key, *in.Prefix) {
				return nil, b.failed(folder, fmt.Errorf("the store lists %s, which is not in this folder", key))
			}
			if !strings.HasSuffix(key, "/") { // skip the folder markers that web consoles create
				files = append(files, File{Name: key[len(b.prefix):], Size: aws.ToInt64(object.Size)})
			}
		}
		progress.Report(ctx)
		if !*page.IsTruncated || names.isFilledBy(files) {
			return sorted(files), nil
		}
		if next := aws.ToString(page.NextContinuationToken); next == "" || next == aws.ToString(in.ContinuationToken) {
			return nil, b.failed(folder, errors.New("the store lists only a part of the files"))
		}
		in.ContinuationToken = page.NextContinuationToken
	}
}

// firstKey returns the first key that the store lists for a prefix, or "".
func (b *bucket) firstKey(ctx context.Context, prefix string) (string, error) {
	page, err := b.page(ctx, "", s3.ListObjectsV2Input{Prefix: &prefix, MaxKeys: aws.Int32(1)})
	if err != nil || len(page.Contents) == 0 {
		return "", err
	}
	return aws.ToString(page.Contents[0].Key), nil
}

// page gets one page of a listing.
func (b *bucket) page(ctx context.Context, folder string, in s3.ListObjectsV2Input) (*s3.ListObjectsV2Output, error) {
	in.Bucket = &b.name
	var page *s3.ListObjectsV2Output
	err := b.retry(ctx, folder, func() (err error) {
		// The SDK takes an empty body or a web page for an empty listing.
		if page, err = b.client.ListObjectsV2(ctx, &in); err == nil && page.IsTruncated == nil {
			return errors.New("the answer is not a listing of S3")
		}
		return err
	})
	return page, err
}
