package backup

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// A file of counters is text. A key is quoted as in Go, so that any bytes fit. A deleted counter has a dash. The last line has the highest fencing number:
//
//	ringmain counters 1
//	counter 0 "counter:invoices" 4711
//	counter 1 "counter:drafts" -
//	fence 93
const (
	countersEnding = ".counters"
	countersHeader = "ringmain counters 1"
	// maxCounterLine limits a line, in bytes. It exceeds the longest key with four characters for each byte.
	maxCounterLine = 8 << 10
)

// CounterFunc gets a counter, whose value is nil if it has been deleted. Its error ends the work of its caller.
type CounterFunc = func(database int, key string, value *int64) error

func appendCounter(dst []byte, database int, key string, value *int64) []byte {
	dst = strconv.AppendInt(append(dst, "counter "...), int64(database), 10)
	dst = strconv.AppendQuoteToASCII(append(dst, ' '), key)
	if value == nil {
		return append(dst, " -\n"...)
	}
	return append(strconv.AppendInt(append(dst, ' '), *value, 10), '\n')
}

// writeCounters writes a file with the counters that read passes to its argument.
func writeCounters(to io.Writer, read func(CounterFunc) (fence int64, _ error)) error {
	w := bufio.NewWriterSize(to, bufferSize)
	fmt.Fprintln(w, countersHeader) // w keeps its first error
	fence, err := read(func(database int, key string, value *int64) error {
		_, err := w.Write(appendCounter(w.AvailableBuffer(), database, key, value))
		return err
	})
	if err != nil {
		return err
	}
	fmt.Fprintln(w, "fence", fence)
	return w.Flush()
}

// errBadCounters is wrapped by the errors about the contents of a file.
var errBadCounters = errors.New("is damaged")

// readCounters passes the counters of a file to found, and reads it to its end. It passes on the errors of from and found unchanged.
func readCounters(from io.Reader, found CounterFunc) (fence int64, _ error) {
	r := bufio.NewReaderSize(from, maxCounterLine)
	hasFence := false
	for number := 1; ; number++ {
		raw, err := r.ReadSlice('\n')
		switch {
		case err == io.EOF && len(raw) == 0 && hasFence:
			return fence, nil
		case err != nil && err != io.EOF && err != bufio.ErrBufferFull:
			return 0, err
		}
		line, ok := strings.CutSuffix(string(raw), "\n")
		word, rest, _ := strings.Cut(line, " ")
		switch {
		case !ok:
		case number == 1:
			ok = line == countersHeader
		case word == "fence" && !hasFence:
			fence, err = strconv.ParseInt(rest, 10, 64)
			ok, hasFence = err == nil && fence >= 0, true
		default:
			database, key, value, isCounter := parseCounter(rest)
			if ok = isCounter && word == "counter" && !hasFence; ok {
				if err := found(database, key, value); err != nil {
					return 0, err
				}
			}
		}
		if !ok {
			return 0, fmt.Errorf("%w in line %d", errBadCounters, number)
		}
	}
}

// parseCounter parses what follows the first word of a line.
func parseCounter(text string) (database int, key string, value *int64, ok bool) {
	word, text, _ := strings.Cut(text, " ")
	last := strings.LastIndexByte(text, ' ')
	number, err := strconv.ParseUint(word, 10, 31)
	if err != nil || last < 0 || text[0] != '"' {
		return 0, "", nil, false
	}
	if key, err = strconv.Unquote(text[:last]); err == nil && text[last+1:] != "-" {
		value = new(int64)
		*value, err = strconv.ParseInt(text[last+1:], 10, 64)
	}
	return int(number), key, value, err == nil
}
