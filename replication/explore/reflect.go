package explore

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"reflect"
	"time"
	"unsafe"

	"github.com/walle-log/walle/replication"
)

// The fields of the machines are not exported. To continue from one state in several ways,
// explore has to copy it, and to recognize it again, it has to compare it with others. Both
// use reflection over all fields, so a new field in the protocol needs no change here.

// digest is a hash that identifies a value.
type digest [16]byte

// digestOf returns the same digest for two values exactly if their contents are equal. Nil and
// empty slices are equal.
func digestOf(v any) digest {
	sum := sha256.Sum256(appendValue(nil, reflect.ValueOf(v)))
	return digest(sum[:16])
}

func appendValue(b []byte, v reflect.Value) []byte {
	switch v.Kind() {
	case reflect.Bool:
		if v.Bool() {
			return append(b, 1)
		}
		return append(b, 0)
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return binary.AppendVarint(b, v.Int())
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return binary.AppendUvarint(b, v.Uint())
	case reflect.String:
		return append(binary.AppendUvarint(b, uint64(v.Len())), v.String()...)
	case reflect.Slice:
		b = binary.AppendUvarint(b, uint64(v.Len()))
		for i := range v.Len() {
			b = appendValue(b, v.Index(i))
		}
		return b
	case reflect.Array:
		for i := range v.Len() {
			b = appendValue(b, v.Index(i))
		}
		return b
	case reflect.Struct:
		for i := range v.NumField() {
			b = appendValue(b, v.Field(i))
		}
		return b
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return append(b, 0)
		}
		b = append(b, 1)
		if v.Kind() == reflect.Interface {
			b = append(append(b, v.Elem().Type().Name()...), 0)
		}
		return appendValue(b, v.Elem())
	case reflect.Map:
		if v.IsNil() { // a Nearness, which no explored replica gets
			return b
		}
	}
	panic(fmt.Sprintf("a machine holds a %v", v.Type()))
}

// clone returns a copy of *p. The copy shares only data that a machine must not change: the
// bytes of entries, and messages. If a machine changes them anyway, the comparison of digests
// shows it.
func clone[T any](p *T) *T {
	c := *p
	deepen(reflect.ValueOf(&c).Elem())
	return &c
}

var (
	bytesType    = reflect.TypeFor[[]byte]()
	timeType     = reflect.TypeFor[replication.Time]()
	envelopeType = reflect.TypeFor[replication.Envelope]()
)

// deepen turns the shallow copy v into a deep one.
func deepen(v reflect.Value) {
	if flat(v.Type()) || (v.Kind() == reflect.Map && v.IsNil()) {
		return
	}
	switch v.Kind() {
	case reflect.Slice:
		if v.IsNil() {
			return
		}
		c := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(c, v)
		v.Set(c)
		for i := range c.Len() {
			deepen(c.Index(i))
		}
	case reflect.Array:
		for i := range v.Len() {
			deepen(v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			deepen(open(v.Field(i)))
		}
	case reflect.Pointer:
		if v.IsNil() {
			return
		}
		c := reflect.New(v.Type().Elem())
		c.Elem().Set(v.Elem())
		v.Set(c)
		deepen(c.Elem())
	default:
		panic(fmt.Sprintf("a machine holds a %v", v.Type()))
	}
}

// open returns an unexported field in a form that can be set.
func open(field reflect.Value) reflect.Value {
	return reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem()
}

// flat reports whether an assignment is a full copy of a value of type t.
func flat(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Slice:
		return t == bytesType
	case reflect.Array:
		return flat(t.Elem())
	case reflect.Struct:
		for i := range t.NumField() {
			if !flat(t.Field(i).Type) {
				return false
			}
		}
		return true
	case reflect.Pointer, reflect.Map:
		return false
	}
	return true
}

// longAgo is the age beyond which shift replaces a stored time with 0. The machines never add more than longAgo to a
// past time, so they can't tell older times apart.
const longAgo = replication.Time(10e9)

// grain is the unit to which times are rounded when each machine has its own clock.
const grain = replication.Time(time.Microsecond)

// shift moves the clock of a machine back by d, so that the clock then shows the parameter now. The value v is the
// machine or a part of it. Times in messages belong to the clock of their sender, and so are not changed.
func shift(v reflect.Value, d, now replication.Time) {
	switch {
	case v.Type() == timeType:
		if t := replication.Time(v.Int()); t != replication.Never {
			if t = (t - d + grain/2) / grain * grain; t < now-longAgo {
				t = 0
			}
			v.SetInt(int64(t))
		}
	case v.Type() == envelopeType:
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			shift(open(v.Field(i)), d, now)
		}
	case v.Kind() == reflect.Slice || v.Kind() == reflect.Array:
		for i := range v.Len() {
			shift(v.Index(i), d, now)
		}
	case v.Kind() == reflect.Pointer && !v.IsNil():
		shift(v.Elem(), d, now)
	}
}
