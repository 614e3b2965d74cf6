package backup

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"regexp"
	"time"

	"ringmain/internal/backup/rdb"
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
	// An RDB file begins with one of these signatures.
	redisSignature, valkeySignature = "REDIS", "VALKEY"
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
	// memory is what that server has used, in bytes, or 0.
	memory int64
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
		if file, err := rdb.Open(bytes.NewReader(b), int64(len(b))); err == nil {
			h.recorded = file.Began
			h.memory = file.Memory
			if file.BeginsLog { // it would load as a dump, without the commands that follow
				h.kind = logFile
			}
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

// openStream returns the head of a stream, and all its contents without compression.
func openStream(r io.Reader) (head, io.Reader, error) {
	in := bufio.NewReaderSize(r, bufferSize)
	b, err := in.Peek(headSize)
	isCompressed := isGzip(b)
	if isCompressed {
		plain, openErr := newGzipReader(in)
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
