package command

import (
	"bytes"
	"strings"

	"ringmain/resp"
)

// Unlisted returns the ID that all results of Learn have. This ID is one more than the highest ID
// in the table. So if a slice is indexed by ID, it needs Len()+1 elements to include the results of
// Learn.
func Unlisted() int { return len(table) }

// maxLearntName is the maximum length of a command's name in bytes. Ringmain does not ask servers
// about commands with longer names.
const maxLearntName = 64

// NameToLearn returns the name of a request's command in lower case. If this command is not in the
// table, Ringmain asks a server about it with COMMAND INFO and this name. NameToLearn returns "" if
// asking is useless: no server can have a command with this name, or the table has the command and
// only the subcommand is unknown.
func NameToLearn(args [][]byte) string {
	name := args[0]
	// COMMAND INFO accepts a name like "client|id", but a request cannot begin with it.
	if len(name) == 0 || len(name) > maxLearntName || bytes.IndexByte(name, '|') >= 0 || Container(name) != nil {
		return ""
	}
	return strings.ToLower(string(name))
}

// Learn creates a Command from a server's reply to COMMAND INFO. name is the argument of COMMAND INFO, and the reply
// can be in RESP2 or RESP3. Learn returns nil if the server does not have the command. It does not add the Command to
// the table, so the Command has the ID Unlisted. The policy is usually SameServer. It is Refused, with a Reason, if the
// command could harm other clients, or if the server's description is not enough to find the keys. The result keeps no
// reference to reply, so the caller can reuse these bytes.
func Learn(name string, reply []byte) *Command {
	n, rest, ok := resp.Array(reply)
	if !ok || n != 1 {
		return nil
	}
	c := learnOne(rest, 0)
	if c == nil || c.Name != name {
		return nil
	}
	return c
}

// Subcommand returns the subcommand of c with the given name, or nil if there is none. It ignores the
// case of this name. c must be a result of Learn.
func (c *Command) Subcommand(word []byte) *Command {
	for _, sub := range c.children {
		if len(word) == len(sub.word) && equalFold(word, sub.word) {
			return sub
		}
	}
	return nil
}

// learnOne parses one element of the reply to COMMAND INFO. depth is 0 for a command, 1 for a
// subcommand, and 2 for a subcommand of a subcommand. If depth is 2, learnOne returns nil.
func learnOne(b []byte, depth int) *Command {
	fields := elements(b)
	if len(fields) < 6 || depth > 1 {
		return nil
	}
	name, _ := resp.Bulk(fields[0])
	arity, ok := resp.Integer(fields[1])
	if !ok || len(name) == 0 {
		return nil
	}
	c := &Command{Name: strings.ToLower(string(name)), Arity: int(arity), Group: "unknown", id: len(table)}
	c.word = c.Name[strings.IndexByte(c.Name, '|')+1:]
	c.Flags = Flags(bitsOf(fields[2], flagNames[:]))
	// Older servers do not return all of the fields.
	dangerous := len(fields) > 6 && hasDangerousCategory(fields[6])
	placed := false
	if len(fields) > 8 {
		c.Keys, placed = learnKeys(fields[8])
	} else {
		c.Keys, placed = learnRange(fields[3:6])
	}
	if len(fields) > 9 {
		c.learnSubcommands(fields[9], depth+1)
	}
	c.Reason = c.reasonToRefuse(dangerous, placed)
	c.derive()
	return c
}

// hasDangerousCategory reports whether a list of ACL categories contains a category for dangerous commands.
func hasDangerousCategory(categories []byte) bool {
	for _, category := range elements(categories) {
		if text, _ := resp.Bulk(category); string(text) == "@dangerous" || string(text) == "@admin" {
			return true
		}
	}
	return false
}

// learnSubcommands parses a list of subcommands, and adds them to c. depth is 1 for the subcommands
// of a command, and 2 for the subcommands of a subcommand.
func (c *Command) learnSubcommands(b []byte, depth int) {
	for _, sub := range elements(b) {
		if child := learnOne(sub, depth); child != nil {
			child.parent = c
			c.children = append(c.children, child)
		}
	}
}

// derive is called for a learnt command. It computes the policy, the access level and the unexported
// fields from the other fields.
func (c *Command) derive() {
	c.Access = AccessWrite
	if c.Flags&ReadOnly != 0 && c.Flags&Write == 0 {
		c.Access = AccessRead
	}
	c.replicated = c.Flags&ReadOnly == 0
	c.Slow = c.MayBlockUnannounced()
	c.firstKey = fixedFirstKey(c.Keys)
	if c.Reason == "" {
		c.Policy = SameServer
	}
}

// reasonToRefuse returns the Reason to refuse a learnt command, or "" if Ringmain supports it.
// placed says whether the server's description is enough to find the keys.
func (c *Command) reasonToRefuse(dangerous, placed bool) string {
	counted := false
	for i := range c.Keys {
		counted = counted || c.Keys[i].Find == FindNumKeys
	}
	switch {
	case len(c.children) > 0:
		return needSubcommand
	case dangerous || c.Flags&Admin != 0:
		return unknownAdmin
	case c.Flags&PubSub != 0:
		return unknownPubSub
	case c.Flags&(NoScript|Blocking) == NoScript, c.Flags&NoAuth != 0:
		return unknownState
	case len(c.Keys) == 0 && placed:
		return unknownKeyless
	case !placed, c.Flags&MovableKeys != 0 && !counted: // only the server itself can find the keys
		return unknownKeys
	}
	return ""
}

// learnRange parses three numbers that say which arguments are keys: the position of the first key,
// the position of the last key, and the distance between two keys. Servers before Redis 7 return
// nothing else about keys.
func learnRange(fields [][]byte) (specs []KeySpec, placed bool) {
	var n [3]int
	for i := range n { // first, last, step
		v, ok := resp.Integer(fields[i])
		if !ok || v < -maxKeyPosition || v > maxKeyPosition {
			return nil, false
		}
		n[i] = int(v)
	}
	first, last, step := n[0], n[1], n[2]
	switch {
	case first == 0:
		return nil, true
	case first < 0 || step < 1 || last >= 0 && last < first:
		return nil, false
	case last >= 0:
		last -= first
	}
	return keySpecs(keyRange(first, last, step, 0)), true
}

// maxKeyPosition is the largest number that Ringmain accepts in a server's description of the keys.
const maxKeyPosition = 1 << 16

// learnKeys parses a server's descriptions of where the keys are (key specifications). placed is
// true if these descriptions are enough to find all keys: the keys have fixed positions, or an
// argument contains the number of keys.
func learnKeys(b []byte) (specs []KeySpec, placed bool) {
	for _, element := range elements(b) {
		spec, ok := learnKeySpec(pairs(element))
		if !ok {
			return nil, false
		}
		specs = append(specs, spec)
	}
	return specs, true
}

// learnKeySpec parses one key specification. ok is false if this specification is not enough to find
// the keys.
func learnKeySpec(fields map[string][]byte) (spec KeySpec, ok bool) {
	spec.Flags = KeyFlags(bitsOf(fields["flags"], keyFlagNames[:]))
	search, find := pairs(fields["begin_search"]), pairs(fields["find_keys"])
	searchSpec, findSpec := numbers(pairs(search["spec"])), numbers(pairs(find["spec"]))
	searchType, _ := resp.Bulk(search["type"])
	findType, _ := resp.Bulk(find["type"])
	spec.Begin = searchSpec["index"]
	spec.Step = findSpec["keystep"]
	switch string(findType) {
	case "range":
		spec.Last, spec.Limit = findSpec["lastkey"], findSpec["limit"]
	case "keynum":
		spec.Find, spec.Count, spec.First = FindNumKeys, findSpec["keynumidx"], findSpec["firstkey"]
	default:
		return spec, false
	}
	beginIsFixed := string(searchType) == "index" && spec.Begin > 0
	isValid := spec.Step > 0 && spec.Limit <= 1 && spec.Count >= 0 && spec.First >= 0
	isExact := spec.Flags&(KeyNot|KeyIncomplete) == 0
	return spec, beginIsFixed && isValid && isExact
}

// elements returns the elements of an array, a set or a similar type in RESP. For texts and numbers,
// it returns nil.
func elements(b []byte) [][]byte {
	n, rest, ok := resp.Array(b)
	if !ok {
		return nil
	}
	var list [][]byte
	for range n {
		element, after, err := resp.Element(rest)
		if err != nil {
			return nil
		}
		list, rest = append(list, element), after
	}
	return list
}

// pairs parses a map. In RESP2, a map is an array in which each key is followed by its value.
func pairs(b []byte) map[string][]byte {
	list := elements(b)
	fields := map[string][]byte{}
	for i := 0; i+1 < len(list); i += 2 {
		name, _ := resp.Bulk(list[i])
		fields[string(name)] = list[i+1]
	}
	return fields
}

// numbers parses a map of integers. It returns nil if a value is not an integer or is out of
// range.
func numbers(fields map[string][]byte) map[string]int {
	values := map[string]int{}
	for name, b := range fields {
		v, ok := resp.Integer(b)
		if !ok || v < -maxKeyPosition || v > maxKeyPosition {
			return nil
		}
		values[name] = int(v)
	}
	return values
}

// bitsOf converts a server's list of names to a set of bits, for example to the type Flags. Bit i of this set stands
// for names[i]. bitsOf ignores texts that are not in names.
func bitsOf(b []byte, names []string) (set uint32) {
	for _, element := range elements(b) {
		text, _ := resp.Bulk(element)
		for i, name := range names {
			if string(text) == name {
				set |= 1 << i
			}
		}
	}
	return set
}
