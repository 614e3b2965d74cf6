package lock

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/consensus/lock/scripts"
	"ringmain/internal/testkit/tier"
)

var (
	luaComment = regexp.MustCompile(`--.*`)
	luaElement = regexp.MustCompile(`(KEYS|ARGV)\[(\d)\]`)
	// luaPiece matches strings and fields as a whole, so that luaName does not match them.
	luaPiece   = regexp.MustCompile(`(?s)"[^"]*"|'[^']*'|\.\w+|\w+|.`)
	luaName    = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	luaKeyword = regexp.MustCompile(`^(and|do|else|elseif|end|false|for|function|if|in|local|nil|not|or|return|then|true)$`)
)

// withAliases returns a script that first gives names to all keys and arguments that it uses.
func withAliases(text string) string {
	elements := luaElement.FindAllString(text, -1)
	slices.Sort(elements)
	var head strings.Builder
	for _, element := range slices.Compact(elements) {
		fmt.Fprintf(&head, "local %s = %s\n", luaElement.ReplaceAllString(element, "${1}_$2"), element)
	}
	return head.String() + luaElement.ReplaceAllString(text, "${1}_$2")
}

// withConfusedNames changes the names in a script without regard to its meaning. The new names are its own, or those of globals.
func withConfusedNames(text string, rng *rand.Rand) string {
	pieces := luaPiece.FindAllString(text, -1)
	var places []int
	for i, piece := range pieces {
		if luaName.MatchString(piece) && !luaKeyword.MatchString(piece) {
			places = append(places, i)
		}
	}
	i, j := places[rng.IntN(len(places))], places[rng.IntN(len(places))]
	a, b := pieces[i], pieces[j]
	if rng.IntN(4) == 0 {
		b = []string{"redis", "KEYS", "ARGV", "tonumber", "ipairs", "call"}[rng.IntN(6)]
	}
	switch how := rng.IntN(4); how {
	case 0: // in one place
		pieces[i] = b
	case 1: // two places swap
		pieces[i], pieces[j] = pieces[j], pieces[i]
	default: // everywhere, or from one place on
		for at := i * (how - 2); at < len(pieces); at++ {
			if pieces[at] == a {
				pieces[at] = b
			}
		}
	}
	return strings.Join(pieces, "")
}

// Redis judges whether a script with other names still means what Ringmain takes it for.
func TestScriptsWithConfusedNamesAreRefusedOrGetRepliesOfSingleRedis(t *testing.T) {
	tier.Long(t)
	w := startComparison(t)
	rng := rand.New(rand.NewPCG(90, 1))
	tried := map[string]bool{}
	recognised, refused := 0, 0
	for _, k := range installedTexts(t) {
		original := withAliases(luaComment.ReplaceAllString(k.text, ""))
		if e, _ := scripts.Recognise(original); e != k.Entry {
			t.Fatalf("%s is not recognised with aliases:\n%s", k.name, original)
		}
		for range 120 {
			text := withConfusedNames(original, rng)
			if tried[text] {
				continue
			}
			tried[text] = true
			e, ok := scripts.Recognise(text)
			if !ok {
				refused++
				continue
			}
			recognised++
			mutant := knownText{name: text, text: text, Entry: e}
			for _, holder := range []string{nobody, alice, bob} {
				w.compare(text, 2, w.prepare(lockCase{holders: []string{holder}}), "EVAL", mutant, mutant.argv(alice, 0))
			}
			if t.Failed() {
				return
			}
		}
	}
	t.Logf("%d scripts were recognised, and %d refused", recognised, refused)
	if recognised < 200 || refused < 1000 {
		t.Error("the test does too little")
	}
}

func TestScriptThatSelectsADatabaseOnlyGetsItsLocks(t *testing.T) {
	w := startComparison(t)
	texts := doubles(t)
	k := texts[slices.IndexFunc(texts, func(k knownText) bool { return k.Selects && k.Class == scripts.Acquire })]
	for _, c := range []struct{ key, database, want string }{
		{"lock:a", "0", ":1\r\n"},
		{"__ringmain:db1:lock:a", "1", ":1\r\n"},
		{"lock:b", "7", "add 7 to"},
		{"__ringmain:db1:lock:b", "0", "selects database 0"},
		{"lock:b", "first", "takes the number of a database"},
	} {
		if got := w.onEngine(2, 3, 1, "EVALSHA", k.original, "1", c.key, c.database, alice, "60000").Raw; !strings.Contains(got, c.want) {
			t.Errorf("%s in database %s: %q, want %q", c.key, c.database, got, c.want)
		}
	}
}
