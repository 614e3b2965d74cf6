package simredis

import (
	"bytes"
	"strconv"
)

// maxHeader is the maximum length of a header or an inline command. Redis has the same limit, PROTO_INLINE_MAX_SIZE.
const maxHeader = 64 << 10

// protocolError is the text that follows "-ERR Protocol error: ".
type protocolError string

// readRequest parses the first request in b. n is the length of the request, or 0 if it is not complete yet. A request without
// arguments is valid, but there is nothing to execute. The model does not use the parser of package resp, because tests with
// this model should find errors in that parser.
func readRequest(b []byte) (args [][]byte, n int, fault protocolError) {
	line, n, fault := readLine(b)
	if n == 0 || fault != "" {
		return nil, 0, fault
	}
	if len(line) == 0 || line[0] != '*' {
		return bytes.Fields(line), n, ""
	}
	count, err := strconv.Atoi(string(line[1:]))
	if err != nil || count > 1<<20 {
		return nil, 0, "invalid multibulk length"
	}
	for ; count > 0; count-- {
		if n == len(b) {
			return nil, 0, ""
		}
		if b[n] != '$' {
			return nil, 0, protocolError("expected '$', got '" + string(rune(b[n])) + "'")
		}
		line, k, fault := readLine(b[n:])
		if k == 0 || fault != "" {
			return nil, 0, fault
		}
		size, err := strconv.Atoi(string(line[1:]))
		if err != nil || size < 0 || size > 512<<20 {
			return nil, 0, "invalid bulk length"
		}
		n += k
		if len(b)-n < size+2 {
			return nil, 0, ""
		}
		args = append(args, b[n:n+size])
		n += size + 2
	}
	return args, n, ""
}

// readLine returns the first line of b without the CRLF or LF at its end. n is the length of the line including this end, or 0 if
// the line is not complete. As in Redis, a zero byte ends the search, so a TLS handshake gets no answer, whatever its random bytes are.
func readLine(b []byte) (line []byte, n int, fault protocolError) {
	i := bytes.IndexByte(b[:min(len(b), maxHeader)], '\n')
	if i < 0 || bytes.IndexByte(b[:i], 0) >= 0 {
		if len(b) >= maxHeader {
			return nil, 0, "too big inline request"
		}
		return nil, 0, ""
	}
	return bytes.TrimSuffix(b[:i], []byte("\r")), i + 1, ""
}
