package scripts

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
)

// fingerprint returns the digest of a script's normal form, as 32 hexadecimal digits.
func fingerprint(src string) (string, error) {
	tokens, err := tokenise(src)
	if err != nil {
		return "", err
	}
	form, err := normal(tokens)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256([]byte(form))
	return hex.EncodeToString(sum[:16]), nil
}

// normal returns a script's normal form, one token per line. A script with the normal form of a known script has the same
// effect. The normal form differs from the text as follows:
//   - There are no comments, white space or semicolons.
//   - Variables have numbers instead of names, and those that only name a key or an argument are gone: see withoutNames.
//   - All strings have the same quotes.
//   - Names of Redis commands and the options of SET are in upper case.
//   - The table redis has this name even if the script uses its other name in Valkey, "server". redis.pcall is replaced
//     by redis.call.
//   - If the whole condition of an if is in brackets, these brackets are left out.
//
// The normal form is only compared, never executed. So redis.call can replace redis.pcall, although the two functions
// behave differently when a command fails.
func normal(tokens []token) (string, error) {
	tokens, err := withoutNames(slices.DeleteFunc(slices.Clone(tokens), func(t token) bool { return t.is(";") }))
	if err != nil {
		return "", err
	}
	dropped := conditionBrackets(tokens)
	var out strings.Builder
	for i, t := range tokens {
		switch {
		case dropped[i]:
			continue
		case t.kind == text:
			out.WriteString(strconv.Quote(argument(tokens, i)))
		case t.is("pcall") && i > 1 && isRedis(tokens, i-2):
			out.WriteString("call")
		case isRedis(tokens, i):
			out.WriteString("redis")
		default:
			out.WriteString(t.text)
		}
		out.WriteByte('\n')
	}
	return out.String(), nil
}

// isRedis reports whether token i is the global table redis, which Valkey also calls server. tokens is a result of withoutNames.
func isRedis(tokens []token, i int) bool {
	hasName := tokens[i].is("redis") || tokens[i].is("server")
	hasField := i+1 < len(tokens) && tokens[i+1].is(".")
	return hasName && !isField(tokens, i) && hasField
}

// isField reports whether token i is a field of a table: it follows a dot or a colon.
func isField(tokens []token, i int) bool {
	return i > 0 && (tokens[i-1].is(".") || tokens[i-1].is(":"))
}

// options has the options of SET that the normal form has in upper case.
var options = map[string]bool{"NX": true, "XX": true, "PX": true, "EX": true, "PXAT": true, "EXAT": true}

// argument returns the string in token i. If the string is the name of a command or an option of SET, the result is in
// upper case, because Redis ignores the case of these words.
func argument(tokens []token, i int) string {
	s := tokens[i].text
	upper := strings.ToUpper(s)
	if len(upper) != len(s) { // Unicode has other letters that become S and I, but Redis does not
		return s
	}
	isCommand := i >= 4 && isRedis(tokens, i-4) && (tokens[i-2].is("call") || tokens[i-2].is("pcall")) && tokens[i-1].is("(")
	isOption := options[upper] && i > 0 && tokens[i-1].is(",")
	if isCommand || isOption {
		return upper
	}
	return s
}

// closingBrackets maps the position of each opening bracket to the position of the matching closing bracket.
func closingBrackets(tokens []token) map[int]int {
	closing := map[int]int{}
	var open []int
	for i, t := range tokens {
		switch {
		case t.is("("):
			open = append(open, i)
		case t.is(")") && len(open) > 0:
			closing[open[len(open)-1]] = i
			open = open[:len(open)-1]
		}
	}
	return closing
}

// conditionBrackets returns the positions of all brackets that enclose the whole condition of an if.
func conditionBrackets(tokens []token) map[int]bool {
	closing := closingBrackets(tokens)
	brackets := map[int]bool{}
	for i, t := range tokens {
		if !t.is("if") && !t.is("elseif") {
			continue
		}
		from := i + 1
		to, ok := closing[from]
		if !ok || to+1 == len(tokens) || !tokens[to+1].is("then") {
			continue
		}
		for ok { // there may be several pairs, one within the other
			brackets[from], brackets[to] = true, true
			inner, isBracket := closing[from+1]
			from, to, ok = from+1, to-1, isBracket && inner == to-1
		}
	}
	return brackets
}
