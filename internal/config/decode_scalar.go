package config

import (
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// grouped matches numbers such as 10_000.
var grouped = regexp.MustCompile(`^-?\d{1,3}(_\d{3})+$`)

// decodeScalar reads a text, a number or a boolean. scalar is true if n is a single value. In this case, the parameter
// text has the text of this value.
func (d *decoder) decodeScalar(n *yaml.Node, text string, scalar bool, v reflect.Value, path string) {
	if n.Kind == yaml.SequenceNode && v.Kind() == reflect.String {
		d.unreadable(n, path, "must be a single value, not a list: write an entry for each value; put a text that begins with [ in quotes")
		return
	}
	if has(keysBelow(n), "address") && v.Kind() == reflect.String {
		d.unreadable(n, path, "must be a single value: write only the address")
		return
	}
	if below := writtenEntries(n); len(below) == 1 && isNull(below[0].value) && v.Kind() == reflect.String && strings.HasSuffix(path, "]") {
		d.unreadable(n, path, "must be a single value; put a text that ends with a colon in quotes")
		return
	}
	if !scalar {
		d.unreadable(n, path, "must be a single value; put a text that begins with [ or { in quotes")
		return
	}
	switch kind := v.Kind(); {
	case kind == reflect.String:
		v.SetString(text)
	case kind == reflect.Bool:
		if b, ok := d.boolean(text); ok {
			v.SetBool(b)
		} else {
			d.unreadable(n, path, "must be true or false, is %q", clip(text))
		}
	case v.Type() == reflect.TypeFor[Splitting]():
		if b, ok := d.boolean(text); ok {
			v.SetInt(int64(SplittingOf(b)))
		} else if strings.EqualFold(text, Plain.String()) {
			v.SetInt(int64(Plain))
		} else {
			d.unreadable(n, path, "must be true, false or plain, is %q", clip(text))
		}
	case kind == reflect.Int:
		d.decodeInt(n, text, v, path)
	case kind == reflect.Float64:
		f, err := strconv.ParseFloat(text, 64)
		if err != nil || strings.Trim(text, "0123456789.") != "" {
			d.unreadable(n, path, "must be a number such as 0.01, is %q", clip(text))
			return
		}
		v.SetFloat(f)
	default:
		d.unreadable(n, path, "must be a single value of another kind")
	}
}

// decodeInt reads a whole number.
func (d *decoder) decodeInt(n *yaml.Node, text string, v reflect.Value, path string) {
	digits := text
	if grouped.MatchString(text) {
		digits = strings.ReplaceAll(text, "_", "")
	}
	i, err := strconv.ParseInt(digits, 10, 0)
	if err != nil {
		suggestion := numberHint(text)
		if _, replaced := d.replaced[path]; replaced {
			suggestion = ""
		}
		d.unreadable(n, path, "must be a whole number, is %q%s", clip(text), suggestion)
		return
	}
	v.SetInt(i)
}

// boolean parses true or false. As in YAML 1.1, yes, no, on and off are allowed, too. The word may be in quotes, because
// templates and formatters often add quotes.
func (d *decoder) boolean(text string) (value, ok bool) {
	if d.literal {
		text = strings.ToLower(text)
		return text == "true", text == "true" || text == "false"
	}
	switch strings.ToLower(text) {
	case "true", "yes", "on":
		return true, true
	case "false", "no", "off":
		return false, true
	}
	return false, false
}
