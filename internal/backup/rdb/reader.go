package rdb

import (
	"encoding/binary"
	"errors"
	"io"
	"strconv"
)

// reader reads the numbers and strings of which a file consists. After its first error, it only returns zeros.
type reader struct {
	data         io.ReaderAt
	size, offset int64
	// window has the bytes from windowStart on.
	window      []byte
	windowStart int64
	err         error
}

const (
	windowBytes = 256 << 10
	// maxText limits the strings that are decoded, such as keys.
	maxText = 64 << 10
)

// The special encodings of a string.
const (
	asInt8 = iota
	asInt16
	asInt32
	asLZF
)

var errInvalid = errors.New("it has an invalid length or string")

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// skip passes over n bytes without reading them.
func (r *reader) skip(n uint64) {
	if r.offset < 0 || r.offset > r.size || n > uint64(r.size-r.offset) {
		r.fail(io.ErrUnexpectedEOF)
		return
	}
	r.offset += int64(n)
}

// inWindow returns the bytes between two offsets, or nil if they must be read.
func (r *reader) inWindow(from, to int64) []byte {
	if from < r.windowStart || to > r.windowStart+int64(len(r.window)) {
		return nil
	}
	return r.window[from-r.windowStart : to-r.windowStart]
}

// take returns the next n bytes, at most maxText. They are valid until the next read.
func (r *reader) take(n int) []byte {
	from := r.offset
	if r.skip(uint64(n)); r.err != nil {
		return make([]byte, n)
	}
	if b := r.inWindow(from, r.offset); b != nil {
		return b
	}
	if r.window == nil {
		r.window = make([]byte, min(windowBytes, r.size))
	}
	r.window, r.windowStart = r.window[:min(windowBytes, r.size-from)], from
	r.readAt(r.window, from)
	return r.window[:n]
}

func (r *reader) readAt(b []byte, offset int64) {
	if n, err := r.data.ReadAt(b, offset); n < len(b) {
		r.fail(err)
		clear(b)
	}
}

func (r *reader) byte() byte { return r.take(1)[0] }

// length returns a length or, if isSpecial is set, the encoding of a string.
func (r *reader) length() (n uint64, isSpecial bool) {
	first := r.byte()
	low := uint64(first & 0x3f)
	switch {
	case first < 0x40:
		return low, false
	case first < 0x80:
		return low<<8 | uint64(r.byte()), false
	case first == 0x80:
		return uint64(binary.BigEndian.Uint32(r.take(4))), false
	case first == 0x81:
		return binary.BigEndian.Uint64(r.take(8)), false
	case first >= 0xc0 && low <= asLZF:
		return low, true
	}
	r.fail(errInvalid)
	return 0, false
}

func (r *reader) number() uint64 {
	n, isSpecial := r.length()
	if isSpecial {
		r.fail(errInvalid)
	}
	return n
}

func (r *reader) skipNumbers(n int) {
	for range n {
		r.number()
	}
}

// skipString returns the length of the string when it is not compressed.
func (r *reader) skipString() (plain uint64) {
	stored, isSpecial := r.length()
	switch {
	case !isSpecial:
		plain = stored
	case stored == asLZF:
		stored, plain = r.number(), r.number()
	default:
		stored = 1 << stored
		plain = stored
	}
	r.skip(stored)
	return plain
}

// appendText decodes a string.
func (r *reader) appendText(dst []byte) []byte {
	n, isSpecial := r.length()
	switch {
	case !isSpecial && n <= maxText:
		return append(dst, r.take(int(n))...)
	case !isSpecial:
	case n == asInt8:
		return strconv.AppendInt(dst, int64(int8(r.byte())), 10)
	case n == asInt16:
		return strconv.AppendInt(dst, int64(int16(binary.LittleEndian.Uint16(r.take(2)))), 10)
	case n == asInt32:
		return strconv.AppendInt(dst, int64(int32(binary.LittleEndian.Uint32(r.take(4)))), 10)
	default:
		if stored, plain := r.number(), r.number(); stored <= maxText && plain <= maxText {
			if text, ok := appendLZF(dst, r.take(int(stored)), int(plain)); ok {
				return text
			}
		}
	}
	r.fail(errInvalid)
	return dst
}

// appendLZF decompresses a text of a known length. It consists of literal runs, and of references to earlier bytes.
func appendLZF(dst, packed []byte, length int) (_ []byte, ok bool) {
	const longReference = 7
	start := len(dst)
	for len(packed) >= 2 && len(dst)-start < length {
		count, low := int(packed[0]>>5), int(packed[0]&0x1f)
		packed = packed[1:]
		if count == 0 {
			if low >= len(packed) {
				return nil, false
			}
			dst, packed = append(dst, packed[:low+1]...), packed[low+1:]
			continue
		}
		if count == longReference {
			count, packed = count+int(packed[0]), packed[1:]
		}
		if len(packed) == 0 {
			return nil, false
		}
		distance := low<<8 + int(packed[0]) + 1
		if packed = packed[1:]; distance > len(dst)-start {
			return nil, false
		}
		for range count + 2 { // one by one, because it may overlap itself
			dst = append(dst, dst[len(dst)-distance])
		}
	}
	return dst, len(packed) == 0 && len(dst)-start == length
}
