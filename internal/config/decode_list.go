package config

import (
	"cmp"
	"encoding"
	"fmt"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v4"
)

// singleElement is called if the file has a single value or a mapping where a list is expected. It reports whether this
// value can be the only element of the list, as in nodes: "h:1". If ok is false, the result why explains how to write
// the list.
func (d *decoder) singleElement(n *yaml.Node, text string, scalar bool, element reflect.Type) (why string, ok bool) {
	if d.literal {
		return onLines, false
	}
	if scalar {
		_, plain := reflect.New(element).Interface().(encoding.TextUnmarshaler)
		switch {
		case !plain && element.Kind() != reflect.String && element.Kind() != reflect.Int:
			return suchAs(reflect.SliceOf(element)) + onLines, false
		case len(text) > 1 && text[0] == '-' && text[1] != ' ':
			return ": a space is missing after the dash, as in \"- a\"", false
		case strings.ContainsAny(text, ", \n[]"):
			return cmp.Or(suchAs(reflect.SliceOf(element)), ", such as [a, b]") + onLines + "; a variable is a single element", false
		}
		return "", true
	}
	for _, e := range writtenEntries(n) {
		if element.Kind() == reflect.Struct && knownKey(e.key, element) {
			return "", true
		}
	}
	return suchAs(reflect.SliceOf(element)) + onLines, false
}

// onLines explains how to write a list without brackets.
const onLines = "; the elements can also be on lines of their own, each beginning with \"- \" (a dash and a space)"

// decodeList reads a list, or a single value that stands for a list with one element.
func (d *decoder) decodeList(n *yaml.Node, text string, scalar bool, v reflect.Value, path string) {
	items := []*yaml.Node{n} // a single element can be written without the list
	if n.Kind == yaml.SequenceNode {
		items = n.Content
	} else if why, ok := d.singleElement(n, text, scalar, v.Type().Elem()); !ok {
		d.unreadable(n, path, "must be a list%s", why)
		return
	}
	if !d.literal && d.tooMany(n, path, len(items)) { // an import checks only the pools that it does not leave out
		return
	}
	list := reflect.MakeSlice(v.Type(), len(items), len(items))
	for i, item := range items {
		d.element(item, list.Index(i).Addr(), fmt.Sprintf("%s[%d]", path, i))
	}
	v.Set(list)
}

// element decodes an element of a list or mapping. It stores the result in the value that pointer points to, and first
// sets the defaults of this value.
func (d *decoder) element(n *yaml.Node, pointer reflect.Value, path string) {
	if e, ok := pointer.Interface().(interface{ setDefaults() }); ok {
		e.setDefaults()
	}
	d.decode(n, pointer.Elem(), path)
}
