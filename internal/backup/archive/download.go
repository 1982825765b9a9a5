package archive

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/minio/minio-go/v7"
)

// downloadPiece is how many bytes one request asks for, and so how many a failure repeats.
const downloadPiece = 16 << 20

// Download copies the object at s3://bucket/name. It fails if the object is replaced meanwhile.
func Download(ctx context.Context, address string, instanceRole bool, w io.Writer) error {
	place := strings.TrimPrefix(address, "s3://")
	bucketName, name, _ := strings.Cut(place, "/")
	if name == "" || strings.HasSuffix(name, "/") {
		return errors.New("want s3://BUCKET/NAME of a file")
	}
	storage, err := openBucket(bucketName, instanceRole)
	if err != nil {
		return err
	}
	b := storage.(*bucket)
	var info minio.ObjectInfo
	err = b.do(ctx, name, func(ctx context.Context) (err error) {
		info, err = b.client.StatObject(ctx, b.name, name, minio.StatObjectOptions{})
		return err
	})
	if err != nil {
		return err
	}
	for offset := int64(0); offset < info.Size; offset += downloadPiece {
		size := min(downloadPiece, info.Size-offset)
		var options minio.GetObjectOptions
		if err := errors.Join(options.SetRange(offset, offset+size-1), options.SetMatchETag(info.ETag)); err != nil {
			return err
		}
		piece, err := b.getPart(ctx, name, options, size)
		if err != nil {
			return err
		}
		if _, err := w.Write(piece); err != nil {
			return err
		}
	}
	return nil
}
