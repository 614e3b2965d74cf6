// Package rdb finds where the keys of an RDB file begin and end. A value has the same bytes there as in a DUMP, so it can go to RESTORE
// without being decoded. The package does not check values or the file's checksum: a real server must load the file for that.
package rdb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
)

// File is an open RDB file. Any goroutine may use it.
type File struct {
	// Memory is the used_memory of the server that has written it, in bytes, or 0 if it does not say.
	Memory int64
	// Began is when that server has begun the snapshot, or zero.
	Began time.Time
	// BeginsLog is set if it is the first part of an append-only file.
	BeginsLog bool
	// Release is that of the server, as in serverinfo.Info, or "".
	Release string

	data io.ReaderAt
	size int64
	// version is that of the format. From Valkey 9 on, its types have other numbers than those of Redis.
	version  uint16
	isValkey bool
}

// signatureBytes is the length of "REDIS0010", and of "VALKEY080".
const signatureBytes = 9

// Open reads the header of a file with so many bytes, as far as it is valid. data must not change while the File is in use.
func Open(data io.ReaderAt, size int64) (*File, error) {
	f := &File{data: data, size: size}
	r := reader{data: data, size: size}
	signature := string(r.take(signatureBytes))
	digits, isRedis := strings.CutPrefix(signature, "REDIS")
	if !isRedis {
		digits, f.isValkey = strings.CutPrefix(signature, "VALKEY")
	}
	version, err := strconv.ParseUint(digits, 10, 16)
	if err != nil || !isRedis && !f.isValkey {
		return nil, errors.New("it is not an RDB file")
	}
	f.version = uint16(version)
	for r.byte() == opAux {
		name, value := r.appendText(nil), r.appendText(nil)
		if product, isVersion := strings.CutSuffix(string(name), "-ver"); isVersion && (product == "valkey" || product == "redis" && f.Release == "") {
			f.Release = fmt.Sprintf("%s %.20s", product, value)
		}
		number, err := strconv.ParseUint(string(value), 10, 50)
		if err != nil || number == 0 {
			continue
		}
		switch string(name) {
		case "used-mem":
			f.Memory = int64(number)
		case "ctime":
			f.Began = time.Unix(int64(number), 0)
		case "aof-preamble", "aof-base":
			f.BeginsLog = true
		}
	}
	return f, nil
}

// Index is the result of a walk through a whole file.
type Index struct {
	// Starts has the offset at which the keys of each database begin, for Scanner.MoveTo.
	Starts map[int]int64
	// Keys includes those that have expired.
	Keys int64
	// Memory is a rough guess at what they take in a server, in bytes. It means nothing if HasModules is set.
	Memory     int64
	HasModules bool
	// LongestString is the length of the longest value of that type, and LongestElement that of the longest part of another.
	LongestString, LongestElement int64
}

// Index walks through the file. It fails unless it knows each part, and arrives exactly at the end.
func (f *File) Index(ctx context.Context) (Index, error) {
	const maxDatabases, checksumBytes = 1 << 16, 8
	index := Index{Starts: map[int]int64{}}
	s := f.Scanner()
	for s.MoveTo(signatureBytes); ; {
		for ctx.Err() == nil && s.Next() {
			index.Memory += nodeCost + int64(len(s.Entry.Key)) + s.Entry.Memory
			index.HasModules = index.HasModules || s.Entry.Class == Module
			if index.Keys++; s.code == typeString {
				index.LongestString = max(index.LongestString, s.Entry.longest)
			} else {
				index.LongestElement = max(index.LongestElement, s.Entry.longest)
			}
		}
		if err := errors.Join(ctx.Err(), s.err); err != nil {
			return Index{}, err
		}
		if index.Keys > 0 && len(index.Starts) == 0 {
			return Index{}, errors.New("it has keys outside of a database")
		}
		if s.byte() == opEnd {
			break
		}
		database := s.number()
		if _, isKnown := index.Starts[int(database)]; isKnown || database >= maxDatabases {
			return Index{}, fmt.Errorf("database %d is unexpected", database)
		}
		index.Starts[int(database)] = s.offset
	}
	if s.offset+checksumBytes != f.size {
		return Index{}, errors.New("it does not end with a checksum")
	}
	return index, nil
}

// FindString returns the value of the first string with a key, in any database. It returns "" if there is none before the first part that
// it does not know.
func (f *File) FindString(ctx context.Context, key string) string {
	s := f.Scanner()
	for s.MoveTo(signatureBytes); ; s.number() {
		for ctx.Err() == nil && s.Next() {
			if s.code == typeString && string(s.Entry.Key) == key {
				s.MoveTo(s.valueStart)
				if value := s.appendText(nil); s.err == nil {
					return string(value)
				}
			}
		}
		if ctx.Err() != nil || s.err != nil || s.byte() != opDatabase {
			return ""
		}
	}
}
