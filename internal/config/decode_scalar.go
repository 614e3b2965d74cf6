package config

import (
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"
)

// scalarText returns the text of a single value, without quotes and escapes. It returns a number as it is written in
// the file. If n is not a single value, scalarText returns false.
func scalarText(n ast.Node) (string, bool) {
	switch n := n.(type) {
	case *ast.StringNode:
		return n.Value, true
	case *ast.LiteralNode:
		return n.Value.Value, true
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode, *ast.InfinityNode, *ast.NanNode:
		return n.GetToken().Value, true
	case *ast.MappingNode:
		return addressPair(n)
	}
	return "", false
}

// addressPair repairs a host:port in brackets, as in [127.0.0.1:7001]. The parser reads it as a
// mapping with one key, although YAML requires a space after the colon.
func addressPair(n *ast.MappingNode) (string, bool) {
	if n.IsFlowStyle || len(n.Values) != 1 {
		return "", false
	}
	pair := n.Values[0]
	key, colon, value := pair.Key.GetToken(), pair.Start, pair.Value.GetToken()
	if key.Type != token.StringType || value.Type != token.IntegerType ||
		colon.Position.Line != value.Position.Line || colon.Position.Column+1 != value.Position.Column {
		return "", false
	}
	return key.Value + ":" + value.Value, true
}

// grouped matches numbers such as 10_000.
var grouped = regexp.MustCompile(`^-?\d{1,3}(_\d{3})+$`)

// decodeScalar reads a text, a number or a boolean. scalar is true if n is a single value. In this case, the parameter
// text has the text of this value.
func (d *decoder) decodeScalar(n ast.Node, text string, scalar bool, v reflect.Value, path string) {
	if _, isList := n.(*ast.SequenceNode); isList && v.Kind() == reflect.String {
		d.unreadable(n, path, "must be a single value, not a list: write an entry for each value; put a text that begins with [ in quotes")
		return
	}
	if has(keysBelow(n), "address") && v.Kind() == reflect.String {
		d.unreadable(n, path, "must be a single value: write only the address")
		return
	}
	if below := mappingValues(n); len(below) == 1 && v.Kind() == reflect.String && strings.HasSuffix(path, "]") {
		if _, hasNoValue := below[0].Value.(*ast.NullNode); hasNoValue {
			d.unreadable(n, path, "must be a single value; put a text that ends with a colon in quotes")
			return
		}
	}
	if !scalar {
		d.unreadable(n, path, "must be a single value; put a text that begins with [ or { in quotes")
		return
	}
	switch kind := v.Kind(); {
	case kind == reflect.String:
		v.SetString(text)
	case kind == reflect.Bool, v.Type() == reflect.TypeFor[Switch]():
		switch b, ok := d.boolean(text); {
		case !ok:
			d.unreadable(n, path, "must be true or false, is %q", clip(text))
		case kind == reflect.Bool:
			v.SetBool(b)
		default:
			v.SetInt(int64(SwitchOf(b)))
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
func (d *decoder) decodeInt(n ast.Node, text string, v reflect.Value, path string) {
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
