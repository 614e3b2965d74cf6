package command

import "strings"

// Set is an immutable set of rows of the table. The zero value is empty, and equal sets compare equal with ==.
type Set struct {
	bits string // one for each ID; the last byte is not zero
}

// SetOf returns the set of some rows, with all their subcommands.
func SetOf(commands ...*Command) Set {
	bits := make([]byte, (Len()+7)/8)
	for _, c := range commands {
		bits[c.id/8] |= 1 << (c.id % 8)
		for _, sub := range c.children {
			bits[sub.id/8] |= 1 << (sub.id % 8)
		}
	}
	return Set{strings.TrimRight(string(bits), "\x00")}
}

// Has reports whether c is in the set. Commands that are not in the table never are.
func (s Set) Has(c *Command) bool { return c.id/8 < len(s.bits) && s.bits[c.id/8]&(1<<(c.id%8)) != 0 }

// Includes reports whether s has all commands of other.
func (s Set) Includes(other Set) bool {
	if len(other.bits) > len(s.bits) {
		return false
	}
	for i := range len(other.bits) {
		if other.bits[i]&^s.bits[i] != 0 {
			return false
		}
	}
	return true
}

// Named finds a row by a name as people write it, such as "KEYS", "client list" or "client|list". It returns nil if there is none.
func Named(name string) *Command {
	return ByName([]byte(strings.Join(strings.Fields(name), "|")))
}

// Written returns the name of the command as people write it, such as "client list".
func (c *Command) Written() string { return strings.Replace(c.Name, "|", " ", 1) }

// Denied returns the text of Redis's error for a command that a user may not execute, followed by a reason or a cure.
func (c *Command) Denied(why string) string {
	return "NOPERM this user has no permissions to run the '" + c.Name + "' command: " + why
}
