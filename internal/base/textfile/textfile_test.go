package textfile

import "testing"

func TestNormalize(t *testing.T) {
	for _, text := range []string{
		"a\né\n", "a\r\né\r\n", "a\ré\r", "\ufeffa\né\n", "\ufeff\ufeffa\r\n\ufeffé\r\n",
		"\xff\xfea\x00\r\x00\n\x00\xe9\x00\n\x00", "\xfe\xff\x00a\x00\n\x00\xe9\x00\n",
	} {
		if got := string(Normalize([]byte(text))); got != "a\né\n" {
			t.Errorf("%q became %q", text, got)
		}
	}
}
