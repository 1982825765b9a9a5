package archive

import (
	"bytes"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestDownloadInPieces(t *testing.T) {
	content, tag, replace := strings.Repeat("0123456", downloadPiece/5), `"one"`, false
	mockS3(t, func(w http.ResponseWriter, r *http.Request) {
		if replace && r.Method == http.MethodGet {
			tag = `"two"`
		}
		w.Header().Set("ETag", tag)
		http.ServeContent(w, r, "", time.Now(), strings.NewReader(content))
	})
	var got bytes.Buffer
	must(t, Download(t.Context(), "s3://dumps/old/dump.rdb", false, &got))
	if got.String() != content {
		t.Errorf("got %d bytes, want %d", got.Len(), len(content))
	}
	replace = true
	if Download(t.Context(), "s3://dumps/old/dump.rdb", false, &got) == nil {
		t.Error("an object that was replaced meanwhile was accepted")
	}
}
