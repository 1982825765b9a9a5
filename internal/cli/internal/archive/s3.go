package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// s3Timeout bounds one operation with the client's retries.
const s3Timeout = 5 * time.Minute

type bucket struct {
	client *minio.Client
	name   string
	prefix string // empty, or ends with a slash
}

func openBucket(place string) (Storage, error) {
	name, prefix, _ := strings.Cut(place, "/")
	if err := s3utils.CheckValidBucketName(name); err != nil {
		return nil, fmt.Errorf("want s3://BUCKET/PREFIX: %w", err)
	}
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	host, options, err := s3Settings()
	if err != nil {
		return nil, err
	}
	client, err := minio.New(host, options)
	return bucket{client, name, prefix}, err
}

func (b bucket) path(name string) string { return "s3://" + b.name + "/" + b.prefix + name }

func (b bucket) list(ctx context.Context) (names []string, err error) {
	err = b.do(ctx, "", func(ctx context.Context) error {
		for object := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix}) {
			if object.Err != nil {
				return object.Err
			}
			names = append(names, strings.TrimPrefix(object.Key, b.prefix))
		}
		return ctx.Err()
	})
	return names, err
}

func (b bucket) get(ctx context.Context, name string, limit int64) (data []byte, err error) {
	err = b.do(ctx, name, func(ctx context.Context) error {
		body, info, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
		if err != nil {
			return err
		}
		defer body.Close()
		data, err = readUpTo(body, info.Size, limit)
		return err
	})
	return data, err
}

func (b bucket) put(ctx context.Context, name string, data []byte) error {
	return b.do(ctx, name, func(ctx context.Context) error {
		options := minio.PutObjectOptions{DisableMultipart: true, SendContentMd5: true}
		_, err := b.client.PutObject(ctx, b.name, b.prefix+name, bytes.NewReader(data), int64(len(data)), options)
		return err
	})
}

func (b bucket) remove(ctx context.Context, name string) error {
	return b.do(ctx, name, func(ctx context.Context) error {
		return b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})
	})
}

// do bounds an operation, and names the object in its error.
func (b bucket) do(ctx context.Context, name string, op func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, s3Timeout)
	defer cancel()
	err := op(ctx)
	if err == nil {
		return nil
	}
	switch minio.ToErrorResponse(err).Code {
	case "NoSuchKey":
		err = fs.ErrNotExist
	case "NoSuchBucket":
		err = errors.New("the bucket does not exist")
	case "AccessDenied", "InvalidAccessKeyId", "SignatureDoesNotMatch":
		err = fmt.Errorf("%w (check %s)", err, credentialSources)
	}
	return fmt.Errorf("%s: %w", b.path(name), err)
}
