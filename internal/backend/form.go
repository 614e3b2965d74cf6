package backend

// form says whether a token must follow a request, see token.go.
type form uint8

const (
	// formUnusual is any request that is not in the list of formOf.
	formUnusual form = iota
	// formPlain needs no token: servers have answered it exactly once for many years, and the token would double its cost.
	formPlain
	formMulti
	formExec
)

// maxPlainWord is the length of the longest command or option that formOf knows, in bytes.
const maxPlainWord = len("pexpire")

// formOf returns the form of a request. It only needs the name of a command that takes any number of arguments. A command that
// could get options in a later version of a server is plain only with today's number of arguments.
func formOf(request []byte) form {
	words := wordsOf(request)
	count := words.left
	var buffer [maxPlainWord]byte
	plain := false
	switch string(lower(&buffer, words.next())) {
	case "get", "incr", "decr", "ttl", "pttl", "hgetall":
		plain = count == 2
	case "hget", "incrby", "expire", "pexpire", "publish":
		plain = count == 3
	case "setex":
		plain = count == 4
	case "set":
		plain = count == 3 || hasPlainSetOptions(words)
	case "mget", "mset", "del", "unlink", "exists", "hmget", "hset", "lpush", "rpush", "sadd":
		plain = true
	case "ping":
		plain = count == 1
	case "asking": // it applies to the next command, which must not be a token
		plain = true
	case "client": // likewise
		plain = string(lower(&buffer, words.next())) == "caching"
	case "multi":
		return formMulti
	case "exec":
		return formExec
	}
	if plain {
		return formPlain
	}
	return formUnusual
}

// hasPlainSetOptions reports whether the arguments of SET have no options but NX, XX, EX and PX.
func hasPlainSetOptions(args words) bool {
	args.next() // the key
	args.next() // the value
	var buffer [maxPlainWord]byte
	for args.left > 0 {
		switch string(lower(&buffer, args.next())) {
		case "nx", "xx":
		case "ex", "px":
			args.next()
		default:
			return false
		}
	}
	return true
}

// lower returns a word with its letters in lower case, or nothing if it does not fit into the buffer. Other characters may
// change, but do not become letters.
func lower(buffer *[maxPlainWord]byte, word []byte) []byte {
	if len(word) > len(buffer) {
		return nil
	}
	for i, c := range word {
		buffer[i] = c | 0x20
	}
	return buffer[:len(word)]
}

// words steps through a request that package resp has checked or written. It reads only the lengths.
type words struct {
	rest []byte
	left int // the number of words in rest
}

func wordsOf(request []byte) words {
	count, rest := cutLength(request)
	return words{rest: rest, left: count}
}

// next returns the next word, or nil if there is none.
func (w *words) next() []byte {
	size, rest := cutLength(w.rest)
	if size+len(crlf) > len(rest) {
		*w = words{}
		return nil
	}
	w.rest = rest[size+len(crlf):]
	w.left--
	return rest[:size]
}

// cutLength reads a line such as "$3\r\n".
func cutLength(b []byte) (n int, rest []byte) {
	for i := 1; i+1 < len(b); i++ {
		if b[i] == '\r' {
			return n, b[i+2:]
		}
		n = n*10 + int(b[i]-'0')
	}
	return 0, nil
}
