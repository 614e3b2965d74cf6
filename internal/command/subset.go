package command

// WithSubcommands returns a copy of c that has the given subcommands instead of its own. The copy is not in the table, and only
// serves AppendInfo and AppendDocs.
func (c *Command) WithSubcommands(list []*Command) *Command {
	described := *c
	described.children = list
	return &described
}
