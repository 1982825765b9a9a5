package archive

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"
)

const (
	// lastSerial is the serial of a series' first file. Later ones count down, so that the newest
	// file is listed first, however many older ones a bucket keeps.
	lastSerial = 999_999_999_999
	// tidyTimeout bounds a request whose failure does no harm.
	tidyTimeout = 2 * time.Second
)

// series is a folder whose newest file takes the place of one that is overwritten. A name is a
// serial, a dash and a label that tells writers apart.
type series struct {
	storage Storage
	dir     string
}

// newest returns the name of the newest file within the folder, or "".
func (s series) newest(ctx context.Context) (string, error) { return s.storage.first(ctx, s.dir) }

func labelOf(name string) string {
	_, label, _ := strings.Cut(name, "-")
	return label
}

// replace writes the successor of a file that newest has returned, and tries to remove that.
func (s series) replace(ctx context.Context, old, label string, data []byte) error {
	digits, _, _ := strings.Cut(old, "-")
	serial, err := strconv.ParseInt(digits, 10, 64)
	if old == "" {
		serial = lastSerial + 1
	} else if err != nil || serial <= 0 {
		return fmt.Errorf("%s was not written by `backup follow`: delete it", s.storage.path(s.dir+old))
	}
	if err := s.storage.put(ctx, fmt.Sprintf("%s%012d-%s", s.dir, serial-1, label), data); err != nil || old == "" {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, tidyTimeout)
	defer cancel()
	_ = s.storage.remove(ctx, s.dir+old)
	return nil
}
