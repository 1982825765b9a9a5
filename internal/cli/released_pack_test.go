package cli

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
)

// sizeRecord holds the size of a file in a zstd archive, which leaves out the zeros at the end of preallocated files.
const sizeRecord = "SHARDKV.size"

// pack keeps the chosen files of a directory without their owners and times.
// The window of zstd spans a cluster's directories, so that further replicas take little room.
func pack(t *testing.T, file, dir string, chosen func(name string) bool) {
	var packed bytes.Buffer
	var zipped io.WriteCloser
	var err error
	sparse := filepath.Ext(file) == ".zst"
	if sparse {
		zipped, err = zstd.NewWriter(&packed, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(32<<20))
	} else {
		zipped, err = gzip.NewWriterLevel(&packed, gzip.BestCompression)
	}
	must(t, err)
	files := tar.NewWriter(zipped)
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !chosen(name) {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		must(t, err)
		header := tar.Header{Name: name, Mode: 0o600, ModTime: time.Unix(0, 0)}
		if sparse {
			header.PAXRecords = map[string]string{sizeRecord: strconv.Itoa(len(data))}
			data = bytes.TrimRight(data, "\x00")
		}
		header.Size = int64(len(data))
		must(t, files.WriteHeader(&header))
		_, err = files.Write(data)
		return err
	}))
	must(t, files.Close())
	must(t, zipped.Close())
	must(t, os.WriteFile(file, packed.Bytes(), 0o644))
}

func unpack(t *testing.T, file, dir string) {
	for files := tar.NewReader(unzip(t, file)); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		must(t, err)
		data, err := io.ReadAll(files)
		must(t, err)
		size := header.Size
		if text, ok := header.PAXRecords[sizeRecord]; ok {
			size, err = strconv.ParseInt(text, 10, 64)
			must(t, err)
		}
		path := filepath.Join(dir, header.Name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		// Preallocated files end in many zeros, which a hole spares the disk.
		must(t, os.WriteFile(path, bytes.TrimRight(data, "\x00"), 0o600))
		must(t, os.Truncate(path, size))
	}
}

func unzip(t *testing.T, file string) io.Reader {
	packed, err := os.ReadFile(file)
	must(t, err)
	if filepath.Ext(file) == ".zst" {
		unzipped, err := zstd.NewReader(bytes.NewReader(packed), zstd.WithDecoderConcurrency(1))
		must(t, err)
		return unzipped
	}
	unzipped, err := gzip.NewReader(bytes.NewReader(packed))
	must(t, err)
	return unzipped
}
