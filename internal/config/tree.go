package config

import (
	"encoding"
	"reflect"
)

// Tree returns the configuration as maps, lists, texts, numbers and booleans. The maps have the same keys as the
// configuration file. Tree shows *** instead of secrets, and leaves out values that are not set.
func (c *Config) Tree() map[string]any {
	return treeOf(reflect.ValueOf(*c)).(map[string]any)
}

// isOff reports whether v is a section that is turned off. Only some sections, such as tls, can be turned off.
func isOff(v reflect.Value) bool {
	if v.Kind() != reflect.Struct {
		return false
	}
	on := v.FieldByName("On")
	return on.IsValid() && !on.Bool()
}

func treeOf(v reflect.Value) any {
	if secret, ok := v.Interface().(Secret); ok {
		return secret.String()
	}
	if s, ok := v.Interface().(Splitting); ok {
		if s == Plain {
			return s.String()
		}
		return s == True
	}
	if text, ok := v.Interface().(encoding.TextMarshaler); ok {
		b, _ := text.MarshalText() // never fails for the types of this package
		return string(b)
	}
	switch v.Kind() {
	case reflect.Pointer:
		return treeOf(v.Elem())
	case reflect.Slice:
		list := make([]any, v.Len())
		for i := range list {
			list[i] = treeOf(v.Index(i))
		}
		return list
	case reflect.Map:
		all := map[string]any{}
		for name, one := range v.Seq2() {
			all[name.String()] = treeOf(one)
		}
		return all
	case reflect.Struct:
		all := map[string]any{}
		index, keys := fieldsOf(v.Type())
		for _, key := range keys {
			if field := v.Field(index[key]); !field.IsZero() && !isOff(field) {
				all[key] = treeOf(field)
			}
		}
		if s, ok := v.Interface().(ServerAccess); ok {
			return s.tree(all)
		}
		return all
	}
	return v.Interface()
}
