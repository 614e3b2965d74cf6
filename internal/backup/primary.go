package backup

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"ringmain/health"
	"ringmain/internal/peers"
	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/resp"
)

const (
	// silence is how long a server may send nothing. While it prepares a snapshot, it sends a newline each second.
	silence = time.Minute
	// maxText limits INFO and the marker, and bufferSize is that of a connection, both in bytes.
	maxText    = 4 << 20
	bufferSize = 256 << 10
	// announcedHost is what INFO shows as the connection's host. Sentinel takes each address there for a replica, but no resolver
	// accepts a name with an empty label.
	announcedHost = "ringmain..backup"
	// announcedVersion is the highest that Valkey accepts, so that each release writes its own format. For a replica without a version,
	// it writes an old one, which cannot hold all types.
	announcedVersion = "255.255.255"
)

// primary is a connection to the primary of a node. It never connects again, so all its replies come from one process.
type primary struct {
	conn     net.Conn
	in       *bufio.Reader
	username string
	release  func() bool
}

// patientReader limits each read to silence.
type patientReader struct{ conn net.Conn }

// Read implements io.Reader.
func (r patientReader) Read(p []byte) (int, error) {
	if err := r.conn.SetReadDeadline(time.Now().Add(silence)); err != nil {
		return 0, err
	}
	return r.conn.Read(p)
}

// connect logs in on a server. The connection ends with ctx. The caller must call close, unless there is an error.
func connect(ctx context.Context, target health.Target) (*primary, error) {
	target.Timeout = silence / 6 // that of health checks is too short for a machine that runs backups
	conn, err := target.Connect(ctx)
	if err != nil {
		return nil, err
	}
	p := &primary{conn: conn, in: bufio.NewReaderSize(patientReader{conn}, bufferSize), username: target.Username}
	p.release = context.AfterFunc(ctx, func() { _ = conn.Close() })
	tried := []string{target.Password()}
	err = p.logIn(tried[0])
	for errors.Is(err, errLogin) && target.NextPassword != nil {
		next, ok := target.NextPassword(tried)
		if !ok {
			break
		}
		tried = append(tried, next)
		err = p.logIn(next)
	}
	if err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

var errLogin error = lasting{errors.New("it refuses the pool's login: check auth in the configuration")}

func (p *primary) logIn(password string) (err error) {
	switch {
	case password != "" && p.username != "":
		_, err = p.do("AUTH", p.username, password)
	case password != "":
		_, err = p.do("AUTH", password)
	}
	if r, refused := errors.AsType[refusal](err); refused && (servererr.KindOf(r) == servererr.WrongPassword || resp.IsUnsupported(string(r))) {
		return errLogin // the reply may repeat the password
	}
	if err != nil {
		return err
	}
	return p.try("CLIENT", "SETNAME", peers.BackupName)
}

func (p *primary) close() {
	p.release()
	_ = p.conn.Close()
}

// refusal is an error reply.
type refusal string

// Error implements error.
func (r refusal) Error() string { return fmt.Sprintf("it answers %.200q", string(r)) }

// lasting marks an error that another attempt would meet, too.
type lasting struct{ error }

// Unwrap returns the cause.
func (l lasting) Unwrap() error { return l.error }

var errNotRedis = errors.New("it does not reply like Redis")

// readLine returns the first line of a reply without its end, or a refusal. It skips the newlines that keep a connection alive.
func readLine(in *bufio.Reader) (string, error) {
	for {
		raw, err := in.ReadSlice('\n')
		switch line := strings.TrimRight(string(raw), "\r\n"); {
		case errors.Is(err, bufio.ErrBufferFull):
			return "", errNotRedis
		case err != nil:
			return "", explainEnd(err)
		case strings.HasPrefix(line, "-"):
			return "", refusal(line[1:])
		case line != "":
			return line, nil
		}
	}
}

func explainEnd(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("it has closed the connection, and its log may say why")
	}
	return err
}

// do executes a command whose reply is a status, a number or a string. The result is "" for a missing key.
func (p *primary) do(args ...string) (string, error) {
	if _, err := p.conn.Write(resp.AppendCommand(nil, args...)); err != nil {
		return "", err
	}
	line, err := readLine(p.in)
	if err != nil || line == "$-1" {
		return "", err
	}
	return p.readString(line)
}

// readString returns the string that a line has or announces.
func (p *primary) readString(line string) (string, error) {
	if line[0] == '+' || line[0] == ':' {
		return line[1:], nil
	}
	length, err := strconv.Atoi(line[1:])
	if line[0] != '$' || err != nil || length < 0 || length > maxText {
		return "", errNotRedis
	}
	text := make([]byte, length+len("\r\n"))
	_, err = io.ReadFull(p.in, text)
	return string(text[:length]), explainEnd(err)
}

// try executes a command that the server may refuse.
func (p *primary) try(args ...string) error {
	_, err := p.do(args...)
	if _, refused := errors.AsType[refusal](err); refused {
		return nil
	}
	return err
}

// tryList executes a command whose reply is a list of strings. That is empty if the server refuses.
func (p *primary) tryList(args ...string) (list []string, _ error) {
	if _, err := p.conn.Write(resp.AppendCommand(nil, args...)); err != nil {
		return nil, err
	}
	line, err := readLine(p.in)
	if _, refused := errors.AsType[refusal](err); refused {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	count, err := strconv.Atoi(line[1:])
	if line[0] != '*' || err != nil || count > maxText {
		return nil, errNotRedis
	}
	for range count {
		if line, err = readLine(p.in); err == nil {
			line, err = p.readString(line)
		}
		if err != nil {
			return nil, err
		}
		list = append(list, line)
	}
	return list, nil
}

// describe returns the server's INFO and its marker. It fails unless the server is a primary whose marker was written to this process.
func (p *primary) describe(pool string) (serverinfo.Info, *state.Marker, error) {
	text, err := p.do("INFO")
	if r, refused := errors.AsType[refusal](err); refused && servererr.KindOf(r) == servererr.NeedsPassword {
		err = lasting{errors.New("it requires a login: name the file of the running Ringmain with --config")}
	}
	if err != nil {
		return "", nil, err
	}
	info := serverinfo.Info(text)
	if text, err = p.do("GET", state.MarkerKey); err != nil {
		return "", nil, err
	}
	marker, ok := state.ReadMarker(text, pool)
	switch {
	case info.IsReplica():
		return "", nil, errors.New("it is no longer the primary")
	case !ok || marker.Layout == nil || marker.RunID != info.RunID():
		return "", nil, errors.New("the pool has not taken it into use since its start")
	}
	return info, &marker, nil
}

// countOwnKeys returns how many of the server's keys are Ringmain's.
func (p *primary) countOwnKeys() (int64, error) {
	digits, err := p.do(append([]string{"EXISTS", state.MarkerKey, state.NoticeKey}, state.CountingKeys...)...)
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(digits, 10, 64)
}

// awaitEndOfSaving returns when the server is not making a snapshot. It would share one that it makes for another backup, although that
// lacks the writes since its beginning.
func (p *primary) awaitEndOfSaving(ctx context.Context) error {
	for {
		text, err := p.do("INFO", "persistence")
		if err != nil || serverinfo.Info(text).Number("rdb_bgsave_in_progress") == 0 {
			return err
		}
		if err := pause(ctx); err != nil {
			return err
		}
	}
}

// fetch writes a new snapshot to w, as redis-cli --rdb does. The connection is useless afterwards.
//
// It is no replica to the server: with rdb-only, the server keeps no writes for it, and closes it after the snapshot. It acknowledges
// nothing, so WAIT never counts it. It names no port, which is how Ringmain tells it from replicas.
func (p *primary) fetch(ctx context.Context, w io.Writer) error { return p.fetchWith(ctx, w, "SYNC") }

// fetchWith is fetch for a server that may have another name for SYNC.
func (p *primary) fetchWith(ctx context.Context, w io.Writer, syncCommand string) error {
	if err := p.awaitEndOfSaving(ctx); err != nil {
		return err
	}
	if err := p.try("REPLCONF", "ip-address", announcedHost); err != nil {
		return err
	}
	if err := p.try("REPLCONF", "version", announcedVersion); err != nil { // Redis does not know it
		return err
	}
	_, err := p.do("REPLCONF", "capa", "eof", "rdb-only", "1")
	if r, refused := errors.AsType[refusal](err); refused && strings.HasSuffix(string(r), "option: rdb-only") {
		err = nil // before Redis 6.2, the server keeps later writes for this connection until it closes
	}
	if err != nil {
		return p.explainRefusal("REPLCONF", err)
	}
	if _, err := p.conn.Write(resp.AppendCommand(nil, syncCommand)); err != nil {
		return err
	}
	return p.explainRefusal("SYNC", copySnapshot(w, p.in))
}

// explainRefusal adds advice to an error if it is a server's lasting refusal of a command.
func (p *primary) explainRefusal(command string, err error) error {
	r, refused := errors.AsType[refusal](err)
	switch {
	case refused && servererr.KindOf(r) == servererr.NoPermission:
		user := "default"
		if p.username != "" {
			user = strconv.Quote(p.username)
		}
		return lasting{fmt.Errorf("the pool's account may not use %s: on each server, run ACL SETUSER %s +sync +replconf, "+
			"and add that to its configuration", command, user)}
	case refused && strings.Contains(string(r), "BGSAVE"):
		return fmt.Errorf("it cannot make a snapshot (%w): see its log, it may lack memory for a fork", err)
	case refused && resp.IsUnsupported(string(r)):
		return lasting{fmt.Errorf("it does not offer %s (%w): remove its rename-command, or on a hosted service use the provider's "+
			"backups, whose RDB files ringmain restore takes, too", command, err)}
	}
	return err
}

// endMarkLength is that of the random text before and after a snapshot whose length the server does not know in advance.
const endMarkLength = 40

// copySnapshot copies the reply to SYNC without its framing. It fails unless the snapshot is complete.
func copySnapshot(w io.Writer, in *bufio.Reader) error {
	line, err := readLine(in)
	if err != nil {
		return err
	}
	if mark, ok := strings.CutPrefix(line, "$EOF:"); ok && len(mark) == endMarkLength {
		return copyUntil(w, in, []byte(mark))
	}
	length, err := strconv.ParseInt(line[1:], 10, 64)
	if line[0] != '$' || err != nil || length <= 0 {
		return errNotRedis
	}
	_, err = io.CopyN(w, in, length)
	return explainEnd(err)
}

// copyUntil copies all that comes before a mark, after which the server sends nothing.
func copyUntil(w io.Writer, in io.Reader, mark []byte) error {
	buffer := make([]byte, len(mark)+bufferSize)
	for held := 0; ; {
		n, readErr := in.Read(buffer[held:])
		got := buffer[:held+n]
		data := max(0, len(got)-len(mark)) // the rest may be the mark
		if _, err := w.Write(got[:data]); err != nil {
			return err
		}
		if bytes.Equal(got[data:], mark) {
			return nil
		}
		if readErr != nil {
			return explainEnd(readErr)
		}
		held = copy(buffer, got[data:])
	}
}
