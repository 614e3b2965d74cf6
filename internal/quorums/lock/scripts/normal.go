package scripts

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"
)

// fingerprint returns the digest of a script's normal form, as 32 hexadecimal digits.
func fingerprint(src string) (string, error) {
	tokens, err := tokenise(src)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256([]byte(normal(tokens)))
	return hex.EncodeToString(sum[:16]), nil
}

// normal returns a script's normal form, one token per line. Two scripts with the same normal form have the same
// effect. The normal form differs from the text as follows:
//   - There are no comments, white space or semicolons.
//   - All strings have the same quotes.
//   - Names of Redis commands and the options of SET are in upper case.
//   - The table redis has this name even if the script uses its other name in Valkey, "server". redis.pcall is replaced
//     by redis.call.
//   - If the whole condition of an if is in brackets, these brackets are left out.
//   - Names of local variables are replaced by numbers, in the order in which the names first appear. Each name has a
//     number of its own. So if two scripts use different variables in the same place, they still have different normal
//     forms. If a name is declared as local anywhere in the script, it is replaced everywhere.
//
// The normal form is only compared, never executed. So redis.call can replace redis.pcall, although the two functions
// behave differently when a command fails.
func normal(tokens []token) string {
	locals := localNames(tokens)
	dropped := conditionBrackets(tokens)
	numbers := make(map[string]string, len(locals))
	var out strings.Builder
	for i, t := range tokens {
		if dropped[i] || t.is(";") {
			continue
		}
		switch field := isField(tokens, i); {
		case t.kind == text:
			out.WriteString(strconv.Quote(argument(tokens, locals, i)))
		case t.kind != name:
			out.WriteString(t.text)
		case field && t.text == "pcall" && i > 1 && isRedis(tokens, locals, i-2):
			out.WriteString("call")
		case field:
			out.WriteString(t.text)
		case locals[t.text]:
			if numbers[t.text] == "" {
				numbers[t.text] = "%" + strconv.Itoa(len(numbers)+1)
			}
			out.WriteString(numbers[t.text])
		case isRedis(tokens, locals, i):
			out.WriteString("redis")
		default:
			out.WriteString(t.text)
		}
		out.WriteByte('\n')
	}
	return out.String()
}

// isRedis reports whether token i is the global table redis, which Valkey also calls server.
func isRedis(tokens []token, locals map[string]bool, i int) bool {
	t := tokens[i]
	hasName := t.kind == name && (t.text == "redis" || t.text == "server")
	hasField := i+1 < len(tokens) && tokens[i+1].is(".")
	return hasName && !locals[t.text] && !isField(tokens, i) && hasField
}

// isField reports whether token i is a field of a table: it follows a dot or a colon.
func isField(tokens []token, i int) bool {
	return i > 0 && (tokens[i-1].is(".") || tokens[i-1].is(":"))
}

// options has the options of SET that the normal form has in upper case.
var options = map[string]bool{"NX": true, "XX": true, "PX": true, "EX": true, "PXAT": true, "EXAT": true}

// argument returns the string in token i. If the string is the name of a command or an option of SET, the result is in
// upper case, because Redis ignores the case of these words.
func argument(tokens []token, locals map[string]bool, i int) string {
	s := tokens[i].text
	upper := strings.ToUpper(s)
	isCommand := i >= 4 && isRedis(tokens, locals, i-4) && tokens[i-3].is(".") &&
		(tokens[i-2].is("call") || tokens[i-2].is("pcall")) && tokens[i-1].is("(")
	isOption := options[upper] && i > 0 && tokens[i-1].is(",")
	if isCommand || isOption {
		return upper
	}
	return s
}

// localNames returns the names that a script declares: local variables, loop variables and parameters.
func localNames(tokens []token) map[string]bool {
	locals := map[string]bool{}
	for i := 0; i < len(tokens); i++ {
		switch t := tokens[i]; {
		case t.kind != name:
		case t.text == "local" && i+1 < len(tokens) && tokens[i+1].is("function"):
			nameList(tokens[i+2:], locals)
		case t.text == "local" || t.text == "for":
			nameList(tokens[i+1:], locals)
		case t.text == "function":
			for i+1 < len(tokens) && (tokens[i+1].kind == name || tokens[i+1].is(".") || tokens[i+1].is(":")) {
				i++
			}
			if i+1 < len(tokens) && tokens[i+1].is("(") {
				nameList(tokens[i+2:], locals)
			}
		}
	}
	return locals
}

// keywords has the keywords of Lua, which cannot be names of variables.
var keywords = map[string]bool{
	"and": true, "break": true, "do": true, "else": true, "elseif": true, "end": true, "false": true,
	"for": true, "function": true, "if": true, "in": true, "local": true, "nil": true, "not": true, "or": true,
	"repeat": true, "return": true, "then": true, "true": true, "until": true, "while": true,
}

// nameList reads the list of names at the beginning of tokens, such as "a, b, c", and adds them to names.
func nameList(tokens []token, names map[string]bool) {
	for i := 0; i < len(tokens) && tokens[i].kind == name && !keywords[tokens[i].text]; i += 2 {
		names[tokens[i].text] = true
		if i+1 == len(tokens) || !tokens[i+1].is(",") {
			return
		}
	}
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
