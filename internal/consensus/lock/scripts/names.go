package scripts

import (
	"strconv"
	"strings"
)

// withoutNames returns a script in which it no longer matters what the variables are called. tokens must have no semicolons.
//
// Each declared variable gets a number, in the order of the declarations. So variables with the same name in different scopes
// differ, and none can be taken for a global variable.
//
// An alias is a variable that only names an element of KEYS or ARGV, as in "local key = KEYS[1]". Its declaration is left out, and the
// element replaces its uses. Reading an element has no effect and cannot fail, so it does not matter when or how often that happens,
// unless the script changes KEYS or ARGV. No known script does, and such a change would remain in the result.
func withoutNames(tokens []token) ([]token, error) {
	b, err := bind(tokens)
	if err != nil {
		return nil, err
	}
	replacements := map[*variable][]token{}
	omitted := make([]bool, len(tokens))
	for _, d := range b.declarations {
		elements := b.elementsOf(d, tokens, replacements)
		for i, element := range elements {
			replacements[d.variables[i]] = element
		}
		for i := d.from; elements != nil && i < d.to; i++ {
			omitted[i] = true
		}
	}
	out := make([]token, 0, len(tokens))
	numbered := 0
	for i, v := range b.variables {
		switch {
		case omitted[i]:
		case v == nil:
			out = append(out, tokens[i])
		default:
			if replacements[v] == nil {
				numbered++
				replacements[v] = []token{{name, "%" + strconv.Itoa(numbered)}}
			}
			out = append(out, replacements[v]...)
		}
	}
	return out, nil
}

// elementsOf returns the element that each variable of a declaration names, or nil unless all of them are aliases. aliases has the
// elements of the earlier ones, to which a declaration may give another name.
func (b bindings) elementsOf(d declaration, tokens []token, aliases map[*variable][]token) (elements [][]token) {
	if len(d.values) != len(d.variables) {
		return nil
	}
	for i, at := range d.values {
		value, local := tokens[at.from:at.to], b.variables[at.from]
		switch {
		case d.variables[i].assigned:
			return nil
		case len(value) == 1 && aliases[local] != nil:
			elements = append(elements, aliases[local])
		case local == nil && isElement(value):
			elements = append(elements, value)
		default:
			return nil
		}
	}
	return elements
}

// isElement reports whether an expression is KEYS[n] or ARGV[n], with decimal digits for n.
func isElement(value []token) bool {
	return len(value) == 4 && (value[0].is("KEYS") || value[0].is("ARGV")) && value[1].is("[") &&
		value[2].kind == number && strings.Trim(value[2].text, "0123456789") == ""
}
