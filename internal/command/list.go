package command

// A Filter selects commands for COMMAND LIST. It returns true for each command that the reply must contain.
type Filter func(*Command) bool

// maxPattern is the maximum length of a Filter's pattern, in bytes. Matching long patterns can be
// slow, and the names of commands have at most 40 bytes.
const maxPattern = 128

// ParseFilter parses the options of COMMAND LIST: the word FILTERBY, then MODULE, ACLCAT or PATTERN, and then a value.
// Without options, the Filter selects all commands. ok is false if the syntax is invalid. The Filter refers to the
// bytes of options, so nobody may change these bytes while the Filter is in use.
func ParseFilter(options [][]byte) (f Filter, ok bool) {
	if len(options) == 0 {
		return func(*Command) bool { return true }, true
	}
	if len(options) != 3 || !IsWord(options[0], "filterby") {
		return nil, false
	}
	switch value := options[2]; {
	case IsWord(options[1], "module"):
		return func(c *Command) bool { return c.Flags&Module != 0 && string(value) == c.Product }, true
	case IsWord(options[1], "aclcat"):
		category := categoryNamed(value)
		return func(c *Command) bool { return c.AllCategories()&category != 0 }, true
	case IsWord(options[1], "pattern"):
		return func(c *Command) bool {
			return len(value) <= maxPattern && MatchGlob(value, []byte(c.Name), true)
		}, true
	}
	return nil, false
}

// categoryNamed returns the category with the given name, or 0. The name has no @, and its case does not matter.
func categoryNamed(name []byte) Categories {
	for i, known := range categoryNames {
		if IsWord(name, known[1:]) {
			return 1 << i
		}
	}
	return 0
}

// CategoryNames returns the names of all ACL categories, without @.
func CategoryNames() []string {
	var names []string
	for _, name := range categoryNames {
		names = append(names, name[1:])
	}
	return names
}

// InCategory returns a Filter for the commands of an ACL category. It ignores the case of the category's name.
// ok is false if there is no such category.
func InCategory(name []byte) (f Filter, ok bool) {
	category := categoryNamed(name)
	return func(c *Command) bool { return c.AllCategories()&category != 0 && !c.IsContainer() }, category != 0
}

// AppendList appends the reply to COMMAND LIST to dst: the names of all commands and
// subcommands that pass the filter.
func AppendList(dst []byte, f Filter) []byte {
	e := encoder{dst: dst}
	var names []string
	for i := range table {
		if f(&table[i]) {
			names = append(names, table[i].Name)
		}
	}
	e.header('*', len(names))
	for _, name := range names {
		e.bulk(name)
	}
	return e.dst
}
