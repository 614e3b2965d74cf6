package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"

	"ringmain/internal/backup/rdb"
	"ringmain/internal/localserver"
	"ringmain/internal/move"
	"ringmain/internal/serverinfo"
)

// offered is a file that a local server has loaded, and so checked. Any goroutine may use it.
type offered struct {
	server *localserver.Server
	facts  move.FileFacts
	// file is nil for the empty server of Gate.OfferNothing. info is from before it was loaded.
	file *os.File
	info os.FileInfo
	// These are valid if facts.Lists is set.
	content *rdb.File
	index   rdb.Index
}

// offer loads a file, and finds its keys meanwhile. The caller must call close, unless there is an error.
func (l Loader) offer(ctx context.Context, in Input, password string) (_ *offered, err error) {
	o := &offered{facts: move.FileFacts{Encodings: l.encodings}}
	if o.file, o.info, err = openRegular(in.location()); err != nil {
		return nil, err
	}
	if in.entry != nil && in.entry.MaxMemory != nil {
		o.facts.Limit = *in.entry.MaxMemory
	} else if in.entry != nil {
		o.facts.LimitOf = in.entry.Node
	}
	var indexing sync.WaitGroup
	var unlisted error // then the server reads all keys
	if o.content, unlisted = rdb.Open(o.file, o.info.Size()); unlisted == nil {
		o.facts.Memory, o.facts.Release = o.content.Memory, o.content.Release
		o.facts.TTLExcess = in.writerAhead(o.content.Began, time.Now()).Milliseconds()
		indexing.Go(func() { o.index, unlisted = o.content.Index(ctx) })
	}
	o.server, err = l.load(ctx, in, password)
	indexing.Wait()
	if err != nil {
		_ = o.file.Close()
		return nil, err
	}
	o.facts.Largest = max(min(o.index.LongestString, move.MaxWholeString), o.index.LongestElement)
	loaded, err := os.Stat(in.location())
	o.facts.Lists = unlisted == nil && err == nil && o.isSame(loaded) && o.serverAgrees(ctx, password)
	return o, nil
}

// writerAhead returns by how much the clock that has written a file was ahead at least, and adds a note unless that is 0. recorded is
// the time in the file. The time of its last write proves nothing, because the machine that made the backup may have been behind.
func (in Input) writerAhead(recorded, now time.Time) time.Duration {
	ahead := max(0, serverinfo.ClockError(recorded, now, now))
	if ahead > 0 && in.notes != nil {
		in.notes.clock.Do(func() {
			in.notes.add(false, "%s was written by a clock that was at least %v ahead of this machine's, so its TTLs are shortened.", in.Path, ahead)
		})
	}
	return ahead
}

func (o *offered) close() {
	o.server.Kill()
	if o.file != nil {
		_ = o.file.Close()
	}
}

func (o *offered) isSame(now os.FileInfo) bool {
	return os.SameFile(o.info, now) && o.info.Size() == now.Size() && o.info.ModTime().Equal(now.ModTime())
}

// serverAgrees reports whether the server has found as many keys in the file as the index.
func (o *offered) serverAgrees(ctx context.Context, password string) bool {
	conn, err := connectLocal(ctx, o.server, "", password)
	if err != nil {
		return false
	}
	defer conn.close()
	text, err := conn.do("INFO", "persistence")
	info := serverinfo.Info(text)
	return err == nil && info.Number("rdb_last_load_keys_loaded")+info.Number("rdb_last_load_keys_expired") == o.index.Keys
}

// These limits are in bytes of a server's memory.
const (
	// maxGuessed is the largest value whose size a preview does not ask the server for.
	maxGuessed = 16 << 10
	// maxDumped is the largest value that is sent from the file. Others go in pieces, so that they block no server.
	maxDumped = 1 << 20
	// A page ends when it has reached pageBytes.
	pageBytes = 512 << 10
)

// pager answers move.FileNames and move.FileValues for one connection.
type pager struct {
	file       *offered
	scanner    *rdb.Scanner
	keys, dump []byte
}

// read returns a page, which is valid until the next call. A cursor is an offset in the file, or 0 at both ends of a database.
func (p *pager) read(database int, cursor int64, count int, withValues bool) (next int64, keys []byte, _ error) {
	start, hasDatabase := p.file.index.Starts[database]
	if !p.file.facts.Lists || !hasDatabase {
		return 0, nil, errors.New("it lists no database " + strconv.Itoa(database))
	}
	if p.scanner == nil {
		p.scanner = p.file.content.Scanner()
	}
	s := p.scanner
	s.MoveTo(max(start, cursor))
	p.keys = p.keys[:0]
	now := time.Now().UnixMilli() + p.file.facts.TTLExcess
	for bytes := int64(0); count > 0 && bytes < pageBytes; count-- {
		if next = 0; !s.Next() {
			break
		}
		next = s.Offset()
		if s.Entry.Expires == 0 || s.Entry.Expires > now {
			k := p.describe(withValues)
			p.keys = k.Append(p.keys)
			bytes += int64(len(k.Name)) + k.Size
		}
	}
	if info, err := p.file.file.Stat(); err != nil || !p.file.isSame(info) {
		return 0, nil, errors.New("it has changed since it was checked: restore a copy that nothing writes to")
	}
	if err := s.Err(); err != nil {
		return 0, nil, fmt.Errorf("at byte %d: %w", s.Offset(), err)
	}
	return next, p.keys, nil
}

// describe returns the scanner's entry. It leaves those to the server that a preview must try out, or whose parts a copy may lose.
func (p *pager) describe(withValue bool) move.SavedKey {
	e := &p.scanner.Entry
	k := move.SavedKey{Name: e.Key, Expires: e.Expires}
	switch {
	case withValue && e.Class != rdb.Module && e.Memory <= maxDumped:
		p.dump = p.scanner.AppendDump(p.dump[:0])
		k.Size, k.Dump = e.Memory, p.dump
	case !withValue && e.Class == rdb.Common && e.Memory <= maxGuessed:
		k.Size = e.Memory
	}
	return k
}
