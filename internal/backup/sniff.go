package backup

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"io"
	"os"
	"regexp"
	"strconv"
	"time"
)

// kind is what a file is by its contents.
type kind int

const (
	otherFile   kind = iota
	dumpFile         // RDB
	logFile          // an append-only file, or one of its parts
	logManifest      // the list of these parts
	tarFile
)

const (
	// headSize is how many bytes of a file tell its kind.
	headSize = 4096
	// An RDB file begins with one of these signatures. With the version, that is rdbHeader bytes.
	redisSignature, valkeySignature = "REDIS", "VALKEY"
	rdbHeader                       = 9
)

// head is what the beginning of a file says.
type head struct {
	kind kind
	// isCompressed is set for gzip. The other fields then describe the contents.
	isCompressed bool
	// needsValkey is set if the file has the format of Valkey 9 or later, which Redis takes for a damaged one.
	needsValkey bool
	// recorded is when a server has begun the snapshot, or zero.
	recorded time.Time
}

var (
	rdbBeginning      = regexp.MustCompile(`^(` + redisSignature + `\d{4}|` + valkeySignature + `\d{3})`)
	logBeginning      = regexp.MustCompile(`^(#TS:\d+\r\n|\*\d+\r\n\$)`)
	manifestBeginning = regexp.MustCompile(`^(#.*\n)*file .+ seq \d+ type `)
)

// sniff examines the first headSize bytes of an uncompressed file.
func sniff(b []byte) head {
	const tarMagicAt = 257
	switch {
	case rdbBeginning.Match(b):
		h := head{kind: dumpFile, needsValkey: bytes.HasPrefix(b, []byte(valkeySignature))}
		fields := auxFields(b[rdbHeader:])
		if seconds, err := strconv.ParseInt(fields["ctime"], 10, 40); err == nil && seconds > 0 {
			h.recorded = time.Unix(seconds, 0)
		}
		if fields["aof-preamble"] == "1" || fields["aof-base"] == "1" { // it would load as a dump, without the commands that follow
			h.kind = logFile
		}
		return h
	case logBeginning.Match(b):
		return head{kind: logFile}
	case manifestBeginning.Match(b):
		return head{kind: logManifest}
	case len(b) > tarMagicAt && bytes.HasPrefix(b[tarMagicAt:], []byte("ustar")):
		return head{kind: tarFile}
	}
	return head{}
}

// auxFields returns the named texts that follow the header of an RDB file, as far as b has them.
func auxFields(b []byte) map[string]string {
	const opcodeAux = 0xfa
	fields := map[string]string{}
	for len(b) > 0 && b[0] == opcodeAux {
		name, rest := rdbText(b[1:])
		fields[name], b = rdbText(rest)
	}
	return fields
}

// rdbText splits off a short string or a number. A compressed one counts as "". Nothing is left after any other.
func rdbText(b []byte) (text string, rest []byte) {
	const shortLimit, asInt8, asInt16, asInt32, compressed = 64, 0xc0, 0xc1, 0xc2, 0xc3
	switch {
	case len(b) > 0 && b[0] < shortLimit && len(b) > int(b[0]):
		return string(b[1 : 1+b[0]]), b[1+b[0]:]
	case len(b) > 1 && b[0] == asInt8:
		return strconv.Itoa(int(int8(b[1]))), b[2:]
	case len(b) > 2 && b[0] == asInt16:
		return strconv.Itoa(int(int16(binary.LittleEndian.Uint16(b[1:])))), b[3:]
	case len(b) > 4 && b[0] == asInt32:
		return strconv.Itoa(int(int32(binary.LittleEndian.Uint32(b[1:])))), b[5:]
	case len(b) > 2 && b[0] == compressed && b[1] < shortLimit && b[2] < shortLimit && len(b) > 2+int(b[1]):
		return "", b[3+b[1]:]
	}
	return "", nil
}

func isGzip(b []byte) bool { return bytes.HasPrefix(b, []byte("\x1f\x8b\x08")) }

// openStream returns the head of a stream, and all its contents without compression.
func openStream(r io.Reader) (head, io.Reader, error) {
	in := bufio.NewReaderSize(r, bufferSize)
	b, err := in.Peek(headSize)
	isCompressed := isGzip(b)
	if isCompressed {
		plain, openErr := gzip.NewReader(in)
		if openErr != nil {
			return head{isCompressed: true}, nil, openErr
		}
		in = bufio.NewReaderSize(plain, bufferSize)
		b, err = in.Peek(headSize)
	}
	h := sniff(b)
	h.isCompressed = isCompressed
	if err == io.EOF { // it is short
		err = nil
	}
	return h, in, err
}

// sniffed is a regular file with its head.
type sniffed struct {
	head
	path string
	info os.FileInfo
}

func sniffFile(path string) (sniffed, error) {
	file, info, err := openRegular(path)
	if err != nil {
		return sniffed{}, err
	}
	defer func() { _ = file.Close() }()
	h, _, err := openStream(file)
	if h.isCompressed {
		err = nil // its damage only matters if it is unpacked
	}
	return sniffed{h, path, info}, err
}
