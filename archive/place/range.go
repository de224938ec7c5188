package place

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

func (d Directory) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	f, err := os.Open(d.path(name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data := make([]byte, length)
	n, err := io.ReadFull(inPieces{ctx, io.NewSectionReader(f, offset, length)}, data)
	if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
		return nil, err
	}
	return data[:n], nil
}

func (b *bucket) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	var d download
	if err := b.retry(ctx, name, func() error { return b.fetchRange(ctx, name, offset, length, &d) }); err != nil {
		return nil, b.orMissing(ctx, name, err)
	}
	return d.data.Bytes(), nil
}

// fetchRange makes one attempt to get the rest of a range. It never joins parts of different versions.
func (b *bucket) fetchRange(ctx context.Context, name string, offset, length int64, d *download) error {
	if d.etag == "" {
		d.data.Reset()
	}
	offset, length = offset+int64(d.data.Len()), length-int64(d.data.Len())
	out, err := b.client.GetObject(ctx, &s3.GetObjectInput{
		Bucket: &b.name, Key: aws.String(b.prefix + name), Range: aws.String(fmt.Sprintf("bytes=%d-%d", offset, offset+length-1)),
	})
	etag := ""
	if err == nil {
		defer out.Body.Close()
		etag = aws.ToString(out.ETag)
	} else if answerOf(err).status != http.StatusRequestedRangeNotSatisfiable {
		return err
	}
	if d.data.Len() > 0 && etag != d.etag {
		d.data.Reset()
		return errChanged
	}
	if err != nil { // the file ends before the range
		return nil
	}
	d.etag = etag
	var first, last int64
	if out.ContentLength != nil {
		length = min(length, *out.ContentLength)
	} else if _, err := fmt.Sscanf(aws.ToString(out.ContentRange), "bytes %d-%d", &first, &last); err == nil {
		length = min(length, max(0, last+1-first))
	}
	if offset > 0 && length > 0 && !strings.HasPrefix(aws.ToString(out.ContentRange), fmt.Sprintf("bytes %d-", offset)) {
		return b.failed(name, errors.New("the store does not return the requested range"))
	}
	d.data.Grow(int(length))
	rest := d.data.AvailableBuffer()[:length]
	n, err := io.ReadFull(out.Body, rest)
	d.data.Write(rest[:n])
	return d.outcome(err)
}

// nameRange selects the names in a folder that sort between the fields after and before. If the field before is empty,
// there is no upper limit.
type nameRange struct {
	folder, after, before string
	enough                int // a listing may end after this many names; 0 is no limit
}

// isFilledBy reports whether files, which are sorted, complete the range, so that the listing can stop.
func (r nameRange) isFilledBy(files []File) bool {
	n := len(files)
	return (n > 0 && r.endsBy(files[n-1].Name)) || (0 < r.enough && r.enough <= n && r.has(files[n-r.enough].Name))
}

func (r nameRange) has(name string) bool { return name > r.folder+r.after && !r.endsBy(name) }

func (r nameRange) endsBy(name string) bool { return r.before != "" && name >= r.folder+r.before }

func (r nameRange) sizes(files []File) map[string]int64 {
	sizes := make(map[string]int64, len(files))
	for _, f := range files {
		if r.has(f.Name) {
			sizes[strings.TrimPrefix(f.Name, r.folder)] = f.Size
		}
	}
	return sizes
}

// ListBetween also removes the old temporary files that killed nodes have left. Lock does that for a backup, but an
// archive has many writers, which never call Lock.
func (d Directory) ListBetween(ctx context.Context, folder, after, before string, enough int) (map[string]int64, error) {
	names := nameRange{folder, after, before, enough}
	files, err := d.list(ctx, folder, names, d.removeAbandoned)
	return names.sizes(files), err
}

func (b *bucket) ListBetween(ctx context.Context, folder, after, before string, enough int) (map[string]int64, error) {
	names := nameRange{folder, after, before, enough}
	files, err := b.list(ctx, names)
	return names.sizes(files), err
}

// CheckStartAfter returns an error unless the store can begin a listing after one of its files. ListBetween gives the
// right result even with a store that cannot, but then has to read the whole folder.
func (b *bucket) CheckStartAfter(ctx context.Context, folder, name string) error {
	names := nameRange{folder: folder, after: name}
	files, err := b.list(ctx, names)
	if err == nil && len(names.sizes(files)) < len(files) {
		err = errors.New("the store ignores it")
	}
	if err != nil {
		return fmt.Errorf("listings need the parameter start-after: %w", err)
	}
	return nil
}
