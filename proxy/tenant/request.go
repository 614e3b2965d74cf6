package tenant

import (
	"bytes"

	"ringmain/internal/command"
	"ringmain/resp"
)

// rewrite adds the prefix to the keys of a command. If the command must not be executed, text is the error for the
// client. Otherwise, text is "".
type rewrite func(t *Tenant, b *Buffer, cmd *command.Command, args [][]byte) (out [][]byte, text string)

// noKeys is for commands without keys.
func noKeys(_ *Tenant, _ *Buffer, _ *command.Command, args [][]byte) ([][]byte, string) {
	return args, ""
}

// tableKeys is for commands whose keys are where the command table says.
func tableKeys(t *Tenant, b *Buffer, cmd *command.Command, args [][]byte) ([][]byte, string) {
	it := cmd.KeyPositions(args)
	for i, ok := it.Next(); ok; i, ok = it.Next() {
		b.positions = append(b.positions, i)
	}
	switch {
	case it.Invalid():
		return t.prefixAll(b, cmd, args), ""
	case len(b.positions) == 0:
		return args, Denied(cmd)
	}
	// The iterator can read any argument to find the next key, so no argument is changed before it has finished.
	for _, i := range b.positions {
		args[i] = b.join(t.prefix, args[i])
	}
	return args, ""
}

// If Ringmain cannot find the keys of a request, for example because a count is wrong, servers normally refuse the
// request. But if a server executes it nevertheless, it must not find the keys of other accounts. So prefixAll adds the
// prefix to every argument that could be a key.
func (t *Tenant) prefixAll(b *Buffer, cmd *command.Command, args [][]byte) [][]byte {
	from := firstDoubtful(cmd, args)
	for _, i := range b.positions { // the keys that were found before the error
		if i < from {
			args[i] = b.join(t.prefix, args[i])
		}
	}
	for i := from; i < len(args); i++ {
		args[i] = b.join(t.prefix, args[i])
	}
	return args
}

// firstDoubtful is called if the positions of the keys are not known. It returns the index of the first argument that
// could be a key. In commands such as ZUNION, these arguments come after the number of keys. In XREAD, they come after
// the word STREAMS.
func firstDoubtful(cmd *command.Command, args [][]byte) int {
	first := 1
	for i := range cmd.Keys {
		switch s := &cmd.Keys[i]; {
		case s.Find == command.FindNumKeys:
			count := s.Begin + s.Count
			first = max(first, count)
			if count < len(args) && isNumber(args[count]) { // the number gets no prefix, so that the server's error about it is right
				first = max(first, count+1)
			}
		case s.Keyword != "":
			for n := range args {
				if n > 0 && command.IsWord(args[n], lower(s.Keyword)) {
					first = n + 1
					break
				}
			}
		}
	}
	return first
}

// isNumber reports whether an argument looks like a number, even if servers would not accept it.
func isNumber(arg []byte) bool {
	return len(bytes.Trim(arg, "+-0123456789")) == 0
}

func lower(word string) string { return string(bytes.ToLower([]byte(word))) }

// sort adds the prefix to the keys of SORT. It refuses the options BY and GET if their patterns contain *, because the
// server would replace the * with elements of the list, and read the keys with these names. If STORE occurs several
// times, servers use only the key after the last STORE, but sort adds the prefix to the keys after each of them.
func sort(t *Tenant, b *Buffer, cmd *command.Command, args [][]byte) ([][]byte, string) {
	store := -1 // the index of the key after the latest STORE; it gets its prefix when another STORE follows, or else from tableKeys
	for i := 2; i < len(args); i++ {
		switch following := len(args) - i - 1; { // the number of arguments after this one
		case command.IsWord(args[i], "limit") && following >= 2:
			i += 2
		case command.IsWord(args[i], "by") && following >= 1:
			i++
			if bytes.IndexByte(args[i], '*') >= 0 {
				return args, errSortBy
			}
		case command.IsWord(args[i], "get") && following >= 1:
			i++
			if bytes.IndexByte(args[i], '*') >= 0 {
				return args, errSortGet
			}
		case command.IsWord(args[i], "store") && following >= 1:
			i++
			if store > 0 {
				args[store] = b.join(t.prefix, args[store])
			}
			store = i
		}
	}
	return tableKeys(t, b, cmd, args)
}

const (
	errSortBy  = "ERR BY option of SORT denied due to insufficient ACL permissions."
	errSortGet = "ERR GET option of SORT denied due to insufficient ACL permissions."
)

// match is the option of SCAN that precedes a pattern.
var match = []byte("MATCH")

// scan makes SCAN return only the account's keys. It refuses unknown options, because a server
// might interpret the arguments after them in another way.
func scan(t *Tenant, b *Buffer, _ *command.Command, args [][]byte) ([][]byte, string) {
	matched := false
	for i := 2; i < len(args); i += 2 {
		switch {
		case i+1 == len(args):
			return args, resp.TextSyntax
		case command.IsWord(args[i], "match"):
			args[i+1] = b.join(t.glob, args[i+1])
			matched = true
		case !command.IsWord(args[i], "count") && !command.IsWord(args[i], "type"):
			return args, resp.TextSyntax
		}
	}
	if !matched {
		args = append(args, match, b.join(t.glob, star))
	}
	return args, ""
}

var star = []byte("*")

// patterns returns a rewrite for commands whose arguments are patterns. The first pattern is args[first].
func patterns(first int) rewrite {
	return func(t *Tenant, b *Buffer, _ *command.Command, args [][]byte) ([][]byte, string) {
		for i := first; i < len(args); i++ {
			args[i] = b.join(t.glob, args[i])
		}
		return args, ""
	}
}

// channels returns a rewrite for commands whose arguments are channels. The first channel is args[first], and there are at
// most limit channels.
func channels(first, limit int) rewrite {
	return func(t *Tenant, b *Buffer, _ *command.Command, args [][]byte) ([][]byte, string) {
		for i := first; i < min(len(args), first+limit); i++ {
			args[i] = b.join(t.prefix, args[i])
		}
		return args, ""
	}
}

// unlimited is larger than the number of arguments of any request.
const unlimited = 1 << 30

// channelList is for PUBSUB CHANNELS [pattern] and PUBSUB SHARDCHANNELS [pattern].
func channelList(t *Tenant, b *Buffer, _ *command.Command, args [][]byte) ([][]byte, string) {
	if len(args) == 2 {
		return append(args, b.join(t.glob, star)), ""
	}
	args[2] = b.join(t.glob, args[2])
	return args, ""
}
