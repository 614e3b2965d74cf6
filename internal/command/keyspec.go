package command

// Find is the method by which a KeySpec finds its keys.
type Find uint8

// The methods to find keys.
const (
	// FindRange: the first key is at the position Begin, and the last key is at the position Last. The distance between
	// two keys is Step.
	FindRange Find = iota
	// FindNumKeys: the argument at the position Begin+Count is the number of keys. The first key is at the position
	// Begin+First. The distance between two keys is Step.
	FindNumKeys
	// FindUnknown: neither FindRange nor FindNumKeys can find the keys.
	FindUnknown
)

// KeySpec describes where some of a command's keys are, and how the command uses these keys. It corresponds to a key
// specification of Redis 7.
type KeySpec struct {
	Flags KeyFlags
	// Begin is the position in the request where the keys begin. It is 0 if this position is unknown.
	// If there is a Keyword, Begin is the position where the search for this keyword begins. If Begin
	// is negative, it counts from the end of the request, and the search goes backwards.
	Begin int
	// If Keyword is not empty, the first key comes right after this keyword. The function in the field locate finds the
	// keys.
	Keyword string
	Find    Find
	// Last is for FindRange. It is the position of the last key, relative to Begin. If Last is negative, it counts from
	// the end of the request, and -1 is the last argument.
	Last int
	// Step is the distance between two keys. It is at least 1.
	Step int
	// Limit is for FindRange, if the range extends to the end of the request. If Limit is above 1, only a part of the
	// remaining arguments are keys. This is the first half if Limit is 2, and the first third if Limit is 3.
	Limit int
	// Count and First are for FindNumKeys. Both are positions relative to Begin.
	Count, First int
	// Notes are the remarks in COMMAND INFO.
	Notes string

	// If the other fields cannot describe where the keys are, locate finds them. These keys are next
	// to each other.
	locate locator
}

// keySpecs returns the specs of one command.
func keySpecs(specs ...KeySpec) []KeySpec { return specs }

// keyAt is the spec of a single key.
func keyAt(position int, f KeyFlags) KeySpec { return keyRange(position, 0, 1, f) }

// keyRange is the spec of keys in a range of positions. The first key is at the position first. The distance between
// two keys is step. The last key is at the position last, relative to the first key. If last is negative, it counts
// from the end of the request.
func keyRange(first, last, step int, f KeyFlags) KeySpec {
	return KeySpec{Flags: f, Begin: first, Last: last, Step: step}
}

// numKeys is the spec for requests in which the argument at the given position is the number of keys. The keys come
// right after it.
func numKeys(position int, f KeyFlags) KeySpec {
	return KeySpec{Flags: f, Begin: position, Find: FindNumKeys, First: 1, Step: 1}
}

// keyAfter is the spec of keys that come after the given keyword. locate finds these keys in a
// request. searchFrom is only for COMMAND INFO: it is the position where clients begin to search
// for the keyword.
func keyAfter(keyword string, searchFrom int, f KeyFlags, locate locator) KeySpec {
	return KeySpec{Flags: f, Keyword: keyword, Begin: searchFrom, Step: 1, locate: locate}
}

// oneKey is the spec for commands with one key, which is their first argument.
func oneKey(f KeyFlags) []KeySpec { return keySpecs(keyAt(1, f)) }

// allKeys is the spec for commands whose arguments are all keys.
func allKeys(f KeyFlags) []KeySpec { return keySpecs(keyRange(1, -1, 1, f)) }

// everySecondKey is the spec for commands whose arguments are key-value pairs.
func everySecondKey(f KeyFlags) []KeySpec { return keySpecs(keyRange(1, -1, 2, f)) }

// withNotes adds the remarks of COMMAND INFO to a spec.
func withNotes(s KeySpec, notes string) KeySpec {
	s.Notes = notes
	return s
}

// fixedFirstKey returns the position of the first key. If this position is not the same in all requests, it returns 0.
func fixedFirstKey(specs []KeySpec) int {
	if len(specs) > 0 && specs[0].Find == FindRange && specs[0].locate == nil && specs[0].Last >= -1 {
		return specs[0].Begin
	}
	return 0
}

// Before Redis 7, COMMAND INFO described the keys of a command with three numbers: the positions of
// the first and the last key, and the step between two keys. legacyRange returns these numbers for
// all specs together, as far as this is possible. If last is negative, it counts from the end of
// the request. If three numbers cannot describe the keys, all results are 0.
func (c *Command) legacyRange() (first, last, step int) {
	if len(c.Keys) == 1 && c.Keys[0].isRange() {
		s := &c.Keys[0]
		return s.Begin, s.absoluteLast(), s.Step
	}
	for i := range c.Keys {
		s := &c.Keys[i]
		if !s.isRange() || s.Step != 1 {
			continue
		}
		if first == 0 || s.Begin < first {
			first = s.Begin
		}
		// A position that counts from the end of the request is treated as later than any other position.
		if l := s.absoluteLast(); l < 0 || (last >= 0 && l > last) {
			last = l
		}
		step = 1
	}
	return first, last, step
}

// isRange reports whether the spec is a range that begins at a fixed position.
func (s *KeySpec) isRange() bool { return s.Find == FindRange && s.Keyword == "" }

func (s *KeySpec) absoluteLast() int {
	if s.Last < 0 {
		return s.Last
	}
	return s.Begin + s.Last
}

// locator finds the keys of one KeySpec in a request. These keys are next to each other. The result
// first is the position of the first key in args, and count is the number of keys. All keys must be
// within args. If the request is invalid, count is negative. A locator must accept requests with
// any number of arguments, because their arity has not been checked.
type locator func(args [][]byte) (first, count int)

// IsWord reports whether Redis would recognise arg as the given keyword, which must be in lower
// case. Redis ignores upper and lower case. It also ignores everything after a NUL byte, because it
// compares C strings. IsWord does the same, so that the proxy overlooks no option that the server
// sees.
func IsWord(arg []byte, keyword string) bool {
	n := len(keyword)
	return len(arg) >= n && (len(arg) == n || arg[n] == 0) && equalFold(arg[:n], keyword)
}

// streamKeys finds the keys of XREAD and XREADGROUP: the first half of the arguments after
// STREAMS.
func streamKeys(args [][]byte) (first, count int) {
	streams, _ := streamOptions(args)
	if first = streams + 1; first < len(args) {
		count = (len(args) - first) / 2
	}
	if count == 0 {
		return 0, -1
	}
	return first, count
}

// streamOptions parses the options of XREAD and XREADGROUP. The result streams is the position of
// the keyword STREAMS, or len(args) if this keyword is missing. The result block is the position of
// the timeout after the option BLOCK, or 0 if the request does not have this option.
func streamOptions(args [][]byte) (streams, block int) {
	for i := 1; i < len(args); i++ {
		switch arg := args[i]; {
		case IsWord(arg, "streams"):
			return i, block
		case IsWord(arg, "block"):
			i++
			block = i
		case IsWord(arg, "count"), IsWord(arg, "claim"):
			i++
		case IsWord(arg, "group"):
			i += 2
		}
	}
	return len(args), block
}

// storeOption finds the key after the option STORE of SORT. If a request has this option several
// times, the server uses the last STORE, and so does storeOption.
func storeOption(args [][]byte) (first, count int) {
	for i := 2; i < len(args); i++ {
		switch arg := args[i]; {
		case IsWord(arg, "limit"):
			i += 2
		case IsWord(arg, "get"), IsWord(arg, "by"):
			i++
		case IsWord(arg, "store") && i+1 < len(args):
			i++
			first, count = i, 1
		}
	}
	return first, count
}

// geoStore returns a locator for the key after STORE or STOREDIST in GEORADIUS and GEORADIUSBYMEMBER. keyword is one of
// these keywords in lower case, and firstOption is the position of the first option. If a request has both keywords,
// the server only uses the key after the last one. But COMMAND GETKEYS returns both keys, so each keyword has a locator
// of its own.
func geoStore(keyword string, firstOption int) locator {
	return func(args [][]byte) (first, count int) {
		for i := firstOption; i+1 < len(args); i++ {
			if IsWord(args[i], "store") || IsWord(args[i], "storedist") {
				if IsWord(args[i], keyword) {
					first, count = i+1, 1
				}
				i++
			}
		}
		return first, count
	}
}

// migrateKey finds the key at position 3 of a MIGRATE. With the option KEYS, this argument is not a
// key: it must be empty, or the request is invalid.
func migrateKey(args [][]byte) (first, count int) {
	if len(args) <= 3 {
		return 0, 0
	}
	first, _ = migrateKeys(args)
	switch {
	case first == 0:
		return 3, 1
	case len(args[3]) > 0:
		return 0, -1
	}
	return 0, 0
}

// migrateKeys finds the keys after MIGRATE's option KEYS.
func migrateKeys(args [][]byte) (first, count int) {
	for i := 6; i+1 < len(args); i++ {
		switch arg := args[i]; {
		case IsWord(arg, "keys"):
			return i + 1, len(args) - i - 1
		case IsWord(arg, "auth"):
			i++
		case IsWord(arg, "auth2"):
			i += 2
		}
	}
	return 0, 0
}
