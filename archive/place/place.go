// Package place keeps the files of a backup or an archive, in a directory or in an S3 bucket. It knows nothing of
// their content.
//
// A place deals with transient failures itself: it repeats requests and resumes downloads. An error that it
// returns is final.
//
//	directory.go    a place in the file system
//	mount.go        a directory for a node, which must not hang if the file system does
//	bucket.go       a place in S3
//	range.go        parts of files and of listings, in both
//	endpoint.go     which store that is, its region, and the credentials
//	retry.go        which failures are worth another attempt, and for how long
//	stall.go        notices a request that makes no progress
//	lease.go        the lock of a bucket
//
// To test it: go test ./archive/place
package place

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Place is where a backup or an archive is kept. Names have slashes. Any goroutine may use it.
type Place interface {
	// Put writes a file atomically and durably: a reader, also after a crash, finds all of it or nothing.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns an error that is fs.ErrNotExist if there is no such file.
	Get(ctx context.Context, name string) ([]byte, error)
	// List returns all files below a folder, which is "" or ends with a slash, sorted by name.
	List(ctx context.Context, folder string) ([]File, error)
	// GetRange is Get for a part of a file. It returns fewer bytes only if the file ends before the requested part
	// does.
	GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error)
	// ListBetween returns the sizes of the files below folder, keyed by their names within it. It includes only names
	// that sort between the parameters after and before, both exclusive. If before is "", there is no upper limit. If
	// the parameter enough is positive, the listing may stop once it has that many names.
	ListBetween(ctx context.Context, folder, after, before string, enough int) (map[string]int64, error)
	// Remove succeeds also if there is no such file. It must not overlap with a Put into the same folder.
	Remove(ctx context.Context, name string) error
	// Lock returns ErrLocked if another backup to this destination is running. The lock of a bucket can be lost, and
	// Put and Remove fail once that is noticed. For a moment two runs may hold it: see lease.
	Lock(ctx context.Context) (unlock func(), err error)
	fmt.Stringer
}

// File is a file of a place.
type File struct {
	Name string
	Size int64 // in bytes; 0 if the store does not say
}

func sorted(files []File) []File {
	slices.SortFunc(files, func(a, b File) int { return strings.Compare(a.Name, b.Name) })
	return files
}

// ErrLocked says that the lock of a place is taken.
var ErrLocked = errors.New("another backup to this destination is running")

// lockName is the file that a running backup holds.
const lockName = "LOCK"

// Help describes places, for the help of a command.
const Help = `
Give a directory, or s3://BUCKET/PREFIX in Amazon S3 or a compatible store. Set
AWS_REGION for Amazon S3, and --endpoint or AWS_ENDPOINT_URL for another store. Credentials
are found as by the AWS CLI: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a web identity,
the profile in ~/.aws, or the role of the container or instance.`

// Options say how to open a place.
type Options struct {
	Endpoint     string        // the URL of an S3 store; if empty, it is taken from the environment
	Create       bool          // create a directory that does not exist
	RetryTimeout time.Duration // how long an operation may fail without making progress; 0 is five minutes
	Notify       func(string)  // tells the user why an operation takes long, within that operation; may be nil
}

// Open opens the directory or the S3 bucket that an argument names.
func Open(ctx context.Context, name string, o Options) (Place, error) {
	if address, ok := strings.CutPrefix(name, "s3://"); ok {
		e, err := findEndpoint(ctx, o.Endpoint)
		if err != nil {
			return nil, err
		}
		e.retryTimeout = o.RetryTimeout
		return openBucket(ctx, address, e, o.Notify)
	}
	if scheme, _, ok := strings.Cut(name, "://"); ok {
		return nil, fmt.Errorf("%s:// is not supported. Give a directory, or s3://BUCKET/PREFIX", scheme)
	}
	return openDirectory(name, o.Create)
}
