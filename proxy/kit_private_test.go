package proxy

import (
	"reflect"
	"strings"
)

// These tests drive the core together with the features, so they are in this package. With the following functions, they check the
// books that package session keeps for itself. A name that does not exist, or has another type, makes the test panic.

// field returns a field of the struct that p points to. path has the names of nested fields, with dots between them.
func field(p any, path string) reflect.Value {
	v := reflect.ValueOf(p)
	for name := range strings.SplitSeq(path, ".") {
		v = reflect.Indirect(v).FieldByName(name)
	}
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
}

// private returns a pointer to a field of the type T.
func private[T any](p any, path string) *T { return field(p, path).Addr().Interface().(*T) }

// count returns the value of a field of the type int.
func count(p any, path string) int { return *private[int](p, path) }
