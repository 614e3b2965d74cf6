package tenant

import (
	"bytes"
	"slices"
	"testing"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/resp"
)

// rows has all commands and subcommands.
var rows = func() (list []*command.Command) {
	for c := range command.All() {
		list = append(list, c)
		list = slices.AppendSeq(list, c.Subcommands())
	}
	return list
}()

// keyPositions returns the indexes of the keys in args. invalid is true if the keys cannot be found.
func keyPositions(cmd *command.Command, args [][]byte) (list []int, invalid bool) {
	it := cmd.KeyPositions(args)
	for i, ok := it.Next(); ok; i, ok = it.Next() {
		list = append(list, i)
	}
	return list, it.Invalid()
}

// FuzzRequest checks that Tenant.Request adds the prefix to every key of a request, and changes nothing else.
func FuzzRequest(f *testing.F) {
	f.Add(uint16(0), []byte("a b c"))
	for i, c := range rows {
		for _, text := range []string{"k", "2 k l", "k 2 l m", "0 1 k left", "streams k 0", "k store l", "k 1 2 3 m store l storedist n", "0 match *", "on bcast"} {
			if Serves(c) {
				f.Add(uint16(i), []byte(text))
			}
		}
	}
	f.Fuzz(func(t *testing.T, row uint16, text []byte) {
		cmd := rows[int(row)%len(rows)]
		args := bytes.Split([]byte(cmd.Name), []byte("|"))
		args = append(args, bytes.Split(text, []byte(" "))...)
		request := slices.Clone(args)
		if !cmd.ArityOK(len(args)) || cmd.IsContainer() {
			return
		}
		tenant := New(own)
		keys, invalid := keyPositions(cmd, args)
		out, kind, refusal := tenant.Request(&Buffer{}, cmd, args)
		if refusal != "" {
			return
		}
		if int(kind) >= Kinds {
			t.Fatalf("kind %d", kind)
		}
		keysAfter, invalidAfter := keyPositions(cmd, out)
		if !invalid && (!slices.Equal(keys, keysAfter) || invalidAfter) {
			t.Fatalf("keys of %q were at %v, those of %q are at %v", request, keys, out, keysAfter)
		}
		for i := range request { // Request may have appended more arguments, which are not checked
			if slices.Contains(keysAfter, i) && !bytes.HasPrefix(out[i], tenant.prefix) {
				t.Fatalf("%q: key %d has no prefix: %q", request, i, out)
			}
			if !sameOrPrefixed(tenant, request[i], out[i]) {
				t.Fatalf("%q: argument %d has become %q", request, i, out[i])
			}
		}
	})
}

// sameOrPrefixed reports whether an argument is unchanged, or differs only in the added prefix of a key or pattern.
func sameOrPrefixed(tenant *Tenant, before, after []byte) bool {
	if bytes.Equal(before, after) {
		return true
	}
	if key, ok := tenant.Key(after); ok {
		return bytes.Equal(key, before)
	}
	pattern, ok := tenant.Pattern(after)
	return ok && bytes.Equal(pattern, before)
}

// FuzzReply checks that every input results in one complete reply.
func FuzzReply(f *testing.F) {
	for _, text := range []string{"( Pa v )", "( 17 ( Pa other Pb ) )", "{ Pa ( ) b ( ) }", "( ( Pa ( ) ) )", "( other v )", "-x~key~'Pa'", "{ prefixes ( Pa ) }"} {
		for kind := range uint8(Kinds) {
			f.Add(kind, encode(text))
		}
	}
	f.Fuzz(func(t *testing.T, n uint8, b []byte) {
		kind := Kind(int(n) % Kinds)
		reply, rest, err := resp.Element(b)
		if err != nil || len(rest) > 0 {
			_ = New(own).Reply(kind, b)
			return
		}
		got := New(own).Reply(kind, reply)
		whole, rest, err := resp.Element(got)
		if err != nil || len(rest) > 0 || len(whole) != len(got) {
			t.Fatalf("%d %q: %q is no reply: %v", kind, b, got, err)
		}
		if kind == Keys && len(got) > len(reply) && !bytes.Equal(got, errReply) {
			t.Fatalf("%q has grown to %q", reply, got)
		}
	})
}

// FuzzReplyShowsOwnKeysWithoutPrefix checks replies with two keys: one of the account, which must lose its prefix, and one
// of another account, which must be left out.
func FuzzReplyShowsOwnKeysWithoutPrefix(f *testing.F) {
	f.Add([]byte("a"), []byte("other:b"), []byte("v"))
	f.Fuzz(func(t *testing.T, key, foreign, value []byte) {
		tenant := New(own)
		if bytes.HasPrefix(foreign, tenant.prefix) {
			return // it would be a key of the account itself
		}
		prefixed := append([]byte(own), key...)
		for _, c := range []struct {
			kind        Kind
			reply, want []byte
		}{
			{First, bulkArray(prefixed, value), bulkArray(key, value)},
			{Keys, bulkArray(foreign, prefixed, foreign), bulkArray(key)},
			{Pairs, bulkArray(foreign, value, prefixed, value), bulkArray(key, value)},
			{Page, append([]byte("*2\r\n$1\r\n0\r\n"), bulkArray(prefixed, foreign)...), append([]byte("*2\r\n$1\r\n0\r\n"), bulkArray(key)...)},
			{Streams, append([]byte("*1\r\n"), bulkArray(prefixed, value)...), append([]byte("*1\r\n"), bulkArray(key, value)...)},
		} {
			if got := tenant.Reply(c.kind, c.reply); !bytes.Equal(got, c.want) {
				t.Fatalf("%d %q: %q, want %q", c.kind, c.reply, got, c.want)
			}
		}
	})
}

// bulkArray returns an array of strings in RESP.
func bulkArray(elements ...[]byte) []byte {
	out := redcon.AppendArray(nil, len(elements))
	for _, element := range elements {
		out = redcon.AppendBulk(out, element)
	}
	return out
}

func TestPatternMatchesOnlyKeysWithPrefix(t *testing.T) {
	for _, prefix := range []string{own, "a", "*", "[a]", `\`, "a\\*", "?{x}", "[^a]:", "a-z", `\\[`} {
		tenant := New(prefix)
		for _, pattern := range []string{"*", "?", "a", "[ab]", `\*`, "", "^x", "-z]", "]"} {
			for _, key := range []string{"", "a", "b", "*", "abc", "^x", "-z]", "]"} {
				joined := append(bytes.Clone(tenant.glob), pattern...)
				want := command.MatchGlob([]byte(pattern), []byte(key), false)
				if got := command.MatchGlob(joined, []byte(prefix+key), false); got != want {
					t.Errorf("%q with %q: matches %q %v, alone %v", prefix, pattern, key, got, want)
				}
				for _, other := range []string{"", "x", "other:"} {
					if whole := other + key; !bytes.HasPrefix([]byte(whole), []byte(prefix)) && command.MatchGlob(joined, []byte(whole), false) {
						t.Errorf("%q matches %q", joined, whole)
					}
				}
			}
		}
	}
}
