package backup

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"io"
)

func isGzip(b []byte) bool { return bytes.HasPrefix(b, []byte("\x1f\x8b\x08")) }

// gzipReader decompresses all members of a gzip file. Unlike gzip.Reader, it accepts zeros after the last one, with which the tar of
// macOS and BSD fills its last block.
type gzipReader struct {
	in     *bufio.Reader
	member gzip.Reader
	err    error // the result of all further reads
}

func newGzipReader(in *bufio.Reader) (*gzipReader, error) {
	r := &gzipReader{in: in}
	return r, r.nextMember()
}

// Read implements io.Reader.
func (r *gzipReader) Read(p []byte) (n int, _ error) {
	for n == 0 && len(p) > 0 && r.err == nil {
		if n, r.err = r.member.Read(p); r.err == io.EOF {
			r.err = r.nextMember()
		}
	}
	return n, r.err
}

// nextMember returns io.EOF if nothing but padding is left. Zeros before further data are damage: they may have replaced a member.
func (r *gzipReader) nextMember() error {
	next, err := r.in.Peek(1)
	if err != nil {
		return err
	}
	if next[0] == 0 {
		if _, err := readPadding(r.in); err != nil {
			return err
		}
		return io.EOF
	}
	err = r.member.Reset(r.in)
	r.member.Multistream(false)
	return err
}
