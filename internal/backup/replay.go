package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"ringmain/internal/localserver"
	"ringmain/internal/serverinfo"
)

// replaySettings has yes or no, and a secret name for SYNC, to fill in.
const replaySettings = `auto-aof-rewrite-percentage 0
appendfsync no
proto-max-bulk-len 4gb
aof-load-truncated %s
rename-command sync %s
`

// unloggedCommands reach files, the network or the server itself. No server logs them, but it would execute them from a log, whatever
// its accounts permit. So the server that replays a log does not have them.
const unloggedCommands = "acl bgrewriteaof bgsave client cluster config debug failover migrate module monitor psync replicaof save shutdown slaveof"

// shortPart is the stagedName of a part that ends within a command or a transaction.
type shortPart string

// Error implements error. It lacks its subject.
func (shortPart) Error() string {
	return "is truncated or damaged, because a file in its middle ends too early"
}

var truncation = regexp.MustCompile(`Truncating the AOF .* at offset (\d+)`)

// replay turns a log into a dump in the workspace.
func (f *Finder) replay(ctx context.Context, in *Input) error {
	password, syncCommand := rand.Text(), rand.Text()
	s, err := f.startReplay(ctx, *in, password, syncCommand, false)
	// A server that may truncate does so to any short part, also through a link. By now, it has found all others whole.
	if short, ok := errors.AsType[shortPart](err); ok && string(short) == stagedName(len(in.log.parts)-1) {
		if s, err = f.startReplay(ctx, *in, password, syncCommand, true); err == nil {
			noteTruncation(*in, s.StartLog)
		}
	}
	if err != nil {
		return err
	}
	defer s.Kill()
	if err := f.dumpReplayed(ctx, in, s, password, syncCommand); err != nil {
		return fmt.Errorf("%s cannot be turned into a dump: %w", in.Path, err)
	}
	return nil
}

func noteTruncation(in Input, startLog string) {
	rest := "That end is"
	if match := truncation.FindStringSubmatch(startLog); match != nil {
		kept, _ := strconv.ParseInt(match[1], 10, 64) // it is the size of a file
		if lost := in.log.parts[len(in.log.parts)-1].info.Size() - kept; lost > 1 {
			rest = fmt.Sprintf("Its last %d bytes are", lost)
		}
	}
	in.notes.add(true, "%s is truncated within a write, as after a crash or an incomplete copy. %s left out, and any later writes are missing.", in.Path, rest)
}

func (f *Finder) dumpReplayed(ctx context.Context, in *Input, s *localserver.Server, password, syncCommand string) error {
	conn, err := connectLocal(ctx, s, "", password)
	if err != nil {
		return err
	}
	defer conn.close()
	stats, err := conn.do("INFO", "stats")
	if err != nil {
		return err
	}
	if failed := serverinfo.Info(stats).Number("unexpected_error_replies"); failed > 0 {
		in.notes.add(true, "%s has writes that fail on this machine's server, %d in all, and these are left out. "+
			"Name the server that has written it with --server.", in.Path, failed)
	}
	path, err := f.space.newPath()
	if err != nil {
		return err
	}
	if err := f.space.create(ctx, path, func(w io.Writer) error { return conn.fetchWith(ctx, w, syncCommand) }); err != nil {
		return err
	}
	in.sniffed, err = sniffFile(path)
	return err
}

// startReplay returns a server that has executed a log. The caller must kill it, unless there is an error.
func (f *Finder) startReplay(ctx context.Context, in Input, password, syncCommand string, mayTruncate bool) (*localserver.Server, error) {
	dir, err := f.stage(ctx, in.log.parts, mayTruncate)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be loaded: %w", in.Path, err)
	}
	truncates := "no"
	if mayTruncate {
		truncates = "yes"
	}
	settings := fmt.Sprintf(replaySettings, truncates, syncCommand)
	for command := range strings.FieldsSeq(unloggedCommands) {
		settings += "rename-command " + command + " \"\"\n"
	}
	return f.Loader.start(ctx, in, localserver.Options{Password: password, Settings: settings, AppendDir: dir})
}

func stagedName(index int) string { return fmt.Sprintf("part-%d", index+1) }

// stage returns a new folder with links to the parts of a log, and a manifest. A server appends to the last part, so that one is
// never a link: it is an additional empty file or, with copiesLast, a copy.
func (f *Finder) stage(ctx context.Context, parts []sniffed, copiesLast bool) (string, error) {
	dir, err := f.space.newPath()
	if err != nil {
		return "", err
	}
	linked, fillLast := parts, func(io.Writer) error { return nil }
	if copiesLast {
		linked, fillLast = parts[:len(parts)-1], func(w io.Writer) error {
			_, err := copyFile(w, parts[len(parts)-1].path)
			return err
		}
	}
	if err := f.space.create(ctx, filepath.Join(dir, stagedName(len(linked))), fillLast); err != nil {
		return "", err
	}
	manifest := "file " + stagedName(0) + " seq 1 type b\n"
	for i, part := range linked {
		target, err := localserver.Absolute(part.path)
		if err == nil {
			err = os.Symlink(target, filepath.Join(dir, stagedName(i)))
		}
		if err != nil {
			return "", err
		}
		manifest += fmt.Sprintf("file %s seq %d type i\n", stagedName(i+1), i+1)
	}
	return dir, f.space.store(ctx, filepath.Join(dir, "appendonly.aof.manifest"), strings.NewReader(manifest))
}
