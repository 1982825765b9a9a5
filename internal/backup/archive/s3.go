package archive

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"shardkv/internal/base/wake"
)

const (
	s3Timeout      = 5 * time.Minute  // for one attempt, which includes the library's retries of about 5 s
	s3RetryTimeout = time.Minute      // for further attempts after a failure
	s3StallTimeout = 30 * time.Second // for the next bytes of a body
)

var regionName = regexp.MustCompile(`^[\w-]{1,64}$`)

type bucket struct {
	client *minio.Client
	name   string
	prefix string // empty, or ends with a slash
	region string // empty if the library finds it

	patience, stallTimeout time.Duration
	reached                atomic.Bool // the server has answered a request
}

func openBucket(place string, instanceRole bool) (Storage, error) {
	name, prefix, _ := strings.Cut(place, "/")
	if err := s3utils.CheckValidBucketName(name); err != nil {
		return nil, fmt.Errorf("want s3://BUCKET/PREFIX: %w", err)
	}
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	client, region, err := newS3Client(instanceRole)
	if err != nil {
		return nil, err
	}
	return &bucket{client: client, name: name, prefix: prefix, region: region, patience: s3RetryTimeout, stallTimeout: s3StallTimeout}, nil
}

func (b *bucket) path(name string) string { return "s3://" + b.name + "/" + b.prefix + name }

func (b *bucket) list(ctx context.Context, dir string) (names []string, err error) {
	err = b.do(ctx, dir, func(ctx context.Context) error {
		names = nil
		for object := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + dir}) {
			if object.Err != nil {
				return object.Err
			}
			if name := strings.TrimPrefix(object.Key, b.prefix+dir); name != "" { // see first
				names = append(names, name)
			}
		}
		return ctx.Err()
	})
	return names, err
}

// first passes over the empty object by which a console marks a folder. It has the folder's own name.
func (b *bucket) first(ctx context.Context, dir string) (name string, err error) {
	err = b.do(ctx, dir, func(ctx context.Context) error {
		for object := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + dir, MaxKeys: 2}) {
			name = strings.TrimPrefix(object.Key, b.prefix+dir)
			if name != "" || object.Err != nil {
				return object.Err
			}
		}
		return ctx.Err()
	})
	return name, err
}

func (*bucket) overwrites() bool { return false }

func (b *bucket) get(ctx context.Context, name string, limit int64) ([]byte, error) {
	return b.getPart(ctx, name, minio.GetObjectOptions{}, limit)
}

func (b *bucket) getPart(ctx context.Context, name string, options minio.GetObjectOptions, limit int64) (data []byte, err error) {
	err = b.do(ctx, name, func(ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		body, info, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+name, options)
		if err != nil {
			return err
		}
		defer body.Close()
		stall := time.AfterFunc(b.stallTimeout, cancel)
		defer stall.Stop()
		if data, err = readUpTo(watchedReader{body, stall, b.stallTimeout}, info.Size, limit); errors.Is(err, context.Canceled) {
			return errors.New("the download has stalled")
		}
		return err
	})
	return data, err
}

// watchedReader restarts a timer at each read.
type watchedReader struct {
	io.Reader
	timer   *time.Timer
	timeout time.Duration
}

func (r watchedReader) Read(p []byte) (int, error) {
	r.timer.Reset(r.timeout)
	return r.Reader.Read(p)
}

func (b *bucket) put(ctx context.Context, name string, data []byte) error {
	return b.do(ctx, name, func(ctx context.Context) error {
		options := minio.PutObjectOptions{DisableMultipart: true, SendContentMd5: true}
		_, err := b.client.PutObject(ctx, b.name, b.prefix+name, bytes.NewReader(data), int64(len(data)), options)
		if status := minio.ToErrorResponse(err).StatusCode; status != 0 && !b.transient(err) && b.holds(ctx, name, data) {
			return nil
		}
		return err
	})
}

// holds recognizes the refused repetition of a put whose answer was lost, where overwrites are forbidden.
func (b *bucket) holds(ctx context.Context, name string, data []byte) bool {
	stored, err := b.get(ctx, name, int64(len(data))+1)
	return err == nil && bytes.Equal(stored, data)
}

func (b *bucket) remove(ctx context.Context, name string) error {
	return b.do(ctx, name, func(ctx context.Context) error {
		return b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})
	})
}

func (b *bucket) lock(ctx context.Context, force bool) (lock, error) {
	return acquireLease(ctx, b, force)
}

// do repeats an operation after transient failures, and names the object in its error.
// The library does not retry a body that is cut.
func (b *bucket) do(ctx context.Context, name string, op func(context.Context) error) error {
	var failed time.Time
	for pause := retryPause; ; pause = min(2*pause, 16*retryPause) {
		attempt, cancel := context.WithTimeout(ctx, s3Timeout)
		err := op(attempt)
		cancel()
		if err == nil || minio.ToErrorResponse(err).StatusCode != 0 {
			b.reached.Store(true)
		}
		if err == nil {
			return nil
		}
		if failed.IsZero() {
			failed = time.Now()
		}
		if !b.transient(err) || time.Since(failed) >= b.patience || !wake.Sleep(ctx, pause) {
			return fmt.Errorf("%s: %w", b.path(name), b.explain(err))
		}
	}
}

// transient takes a failure to get through at the very start for a wrong setting.
func (b *bucket) transient(err error) bool {
	if reply := minio.ToErrorResponse(err); reply.StatusCode != 0 {
		return reply.StatusCode >= http.StatusInternalServerError && reply.StatusCode != http.StatusNotImplemented ||
			reply.StatusCode == http.StatusTooManyRequests || reply.StatusCode == http.StatusRequestTimeout || reply.Code == "RequestTimeout"
	}
	op, _ := errors.AsType[*net.OpError](err)
	setup := op != nil && (op.Op == "dial" || op.Op == "proxyconnect") || errors.Is(err, errCredentials) || errors.Is(err, http.ErrSchemeMismatch) ||
		errors.As(err, new(*tls.CertificateVerificationError))
	return !setup || b.reached.Load()
}

func (b *bucket) explain(err error) error {
	switch reply := minio.ToErrorResponse(err); {
	case reply.Code == "NoSuchKey":
		return fs.ErrNotExist
	case reply.Code == "NoSuchBucket":
		return errors.New("the bucket does not exist")
	case reply.Region != b.region && regionName.MatchString(reply.Region) && (reply.StatusCode <= http.StatusBadRequest || b.region != "" && !b.transient(err)):
		return fmt.Errorf("%w (the bucket is in the region %s: set AWS_REGION=%[2]s)", err, reply.Region)
	case reply.Code == "AccessDenied", reply.Code == "InvalidAccessKeyId", reply.Code == "SignatureDoesNotMatch":
		return fmt.Errorf("%w (check %s)", err, credentialSources)
	}
	return err
}
