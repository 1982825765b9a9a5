package calltest

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/shard"
)

var record = flag.Bool("record", false, "record the messages that have no file in testdata yet")

// Codec is the type underlying peercall.Codec, which this package may not import.
type Codec[T any] = struct {
	Encode func(T) ([]byte, error)
	Decode func([]byte) (T, error)
}

// Recorded checks that c still reads and writes a message that a release sent. The file in
// testdata has the message's bytes, as .json or .gob, with every field set. The file beside it,
// with the suffix .fields, lists the name, type and value of each field. So renaming, retyping
// or dropping a field fails, and adding one does not.
//
// To record a new release's messages, name new files and run its tests with -record.
func Recorded[T any](t *testing.T, file string, c Codec[T]) {
	t.Helper()
	path := filepath.Join("testdata", file)
	f := format(filepath.Ext(file))
	if _, err := os.Stat(path); err != nil && *record {
		if err := save(f, path, c); err != nil {
			t.Fatal(err)
		}
	}
	if err := compare(f, path, c); err != nil {
		t.Errorf("%s: %v", path, err)
	}
}

func save[T any](f format, path string, c Codec[T]) error {
	var v T
	fill(reflect.ValueOf(&v).Elem(), new(int))
	message, err := c.Encode(v)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(path, message, 0o644); err != nil {
		return err
	}
	fields := f.fields("", reflect.ValueOf(v))
	return os.WriteFile(path+".fields", []byte(strings.Join(fields, "")), 0o644)
}

func compare[T any](f format, path string, c Codec[T]) error {
	message, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	want, err := os.ReadFile(path + ".fields")
	if err != nil {
		return err
	}
	for _, step := range []string{"read", "written"} {
		v, err := c.Decode(message)
		if err != nil {
			return err
		}
		got := f.fields("", reflect.ValueOf(v))
		for field := range strings.Lines(string(want)) {
			if !slices.Contains(got, field) {
				return fmt.Errorf("a released field is no longer %s: %s", step, field)
			}
		}
		message, err = c.Encode(v)
		if err != nil {
			return err
		}
	}
	return nil
}

// format is the extension of a recorded message.
type format string

const jsonFormat format = ".json"

// fields returns a line for each number, string and boolean in v, under its name on the wire.
func (f format) fields(path string, v reflect.Value) (lines []string) {
	if v.IsValid() && v.CanInterface() {
		switch opaque := v.Interface().(type) { // These have no exported fields.
		case time.Time:
			return []string{fmt.Sprintf("%s time %d\n", path, opaque.Unix())}
		case *shard.Families:
			return []string{fmt.Sprintf("%s families %q\n", path, opaque.Lists())}
		}
	}
	switch v.Kind() {
	case reflect.Invalid: // behind a nil pointer
	case reflect.Pointer:
		return f.fields(path, v.Elem())
	case reflect.Struct:
		for field, value := range v.Fields() {
			name := field.Name
			if f == jsonFormat {
				tag, _, _ := strings.Cut(field.Tag.Get("json"), ",")
				name = cmp.Or(tag, name)
			}
			if field.Anonymous && f == jsonFormat {
				lines = append(lines, f.fields(path, value)...)
			} else if field.IsExported() && name != "-" {
				lines = append(lines, f.fields(path+"."+name, value)...)
			}
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			lines = append(lines, f.fields(fmt.Sprintf("%s[%d]", path, i), v.Index(i))...)
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			lines = append(lines, f.fields(fmt.Sprintf("%s[%s %#v]", path, key.Kind(), key), value)...)
		}
	default:
		return []string{fmt.Sprintf("%s %s %#v\n", path, v.Kind(), v)}
	}
	return lines
}

// fill sets every exported field of v, and gives each slice and map one element.
func fill(v reflect.Value, count *int) {
	*count++
	n := *count%127 + 1 // It fits every type of number.
	switch v.Type() {
	case reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(int64(n), 0).UTC()))
		return
	case reflect.TypeFor[*shard.Families]():
		families, _ := shard.ParseFamilies([][]string{{fmt.Sprint("s", n, "*")}})
		v.Set(reflect.ValueOf(families))
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), count)
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() || field.Anonymous {
				fill(value, count)
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), count)
	case reflect.Array:
		for i := range v.Len() {
			fill(v.Index(i), count)
		}
	case reflect.Map:
		key := reflect.New(v.Type().Key()).Elem()
		value := reflect.New(v.Type().Elem()).Elem()
		fill(key, count)
		fill(value, count)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Func: // No codec sends one.
	case reflect.String:
		v.SetString(fmt.Sprint("s", n))
	case reflect.Bool:
		v.SetBool(true)
	default:
		v.Set(reflect.ValueOf(float64(n) + 0.5).Convert(v.Type()))
	}
}
