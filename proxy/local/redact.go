package local

import (
	"strconv"
	"time"

	"ringmain/internal/command"
)

// Like Redis, Ringmain shows this text instead of a secret.
var redacted = []byte("(redacted)")

// Redacted returns the arguments of a command with all secrets replaced. If the arguments have no secrets, it returns
// args itself.
func Redacted(cmd *command.Command, args [][]byte) [][]byte {
	hide := func(from, to int) [][]byte {
		shown := append([][]byte{}, args...)
		for i := from; i < min(to, len(args)); i++ {
			shown[i] = redacted
		}
		return shown
	}
	switch {
	case cmd == nil:
		return args
	case cmd.ID() == authID:
		return hide(1, len(args))
	case cmd.ID() == helloID:
		for i := 2; i < len(args); i++ {
			if command.IsWord(args[i], "auth") {
				args = hide(i+1, i+3)
				i += 2
			}
		}
	case secret[cmd.ID()]:
		return hide(2, len(args))
	}
	return args
}

// The arguments of the commands with these IDs can contain passwords.
var secret = idsOf("acl|setuser", "migrate", "config|set")

// AppendMonitorLine appends the line that MONITOR shows for a command. The line has the time, the database, the client
// and the arguments.
func AppendMonitorLine(dst []byte, at time.Time, database int, client string, args [][]byte) []byte {
	dst = strconv.AppendInt(append(dst, '+'), at.Unix(), 10)
	micros := at.Nanosecond() / 1000
	dst = append(dst, '.')
	for unit := 100_000; unit > 0; unit /= 10 {
		dst = append(dst, '0'+byte(micros/unit%10))
	}
	dst = strconv.AppendInt(append(dst, " ["...), int64(database), 10)
	dst = append(append(append(dst, ' '), client...), ']')
	for _, arg := range args {
		dst = appendRepr(append(dst, ' '), arg)
	}
	return append(dst, '\r', '\n')
}

// escapes has an entry for each character with a short escape sequence: the second character of this sequence. For a
// line feed, this is the n of \n.
var escapes = [256]byte{'\\': '\\', '"': '"', '\n': 'n', '\r': 'r', '\t': 't', '\a': 'a', '\b': 'b'}

// appendRepr appends text in quotes, and escapes all characters that cannot be printed.
func appendRepr(dst, text []byte) []byte {
	dst = append(dst, '"')
	for _, c := range text {
		switch letter := escapes[c]; {
		case letter != 0:
			dst = append(dst, '\\', letter)
		case c < ' ' || c > '~':
			const digits = "0123456789abcdef"
			dst = append(dst, '\\', 'x', digits[c>>4], digits[c&15])
		default:
			dst = append(dst, c)
		}
	}
	return append(dst, '"')
}
