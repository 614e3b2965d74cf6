package remote

import (
	"errors"
	"fmt"
	"iter"
	"strconv"

	"ringmain/internal/scan"
	"ringmain/resp"
)

// Setting returns the value of a server's setting, or "" if it has no such setting.
func (ask Asker) Setting(name string) (string, error) {
	reply, err := ask.Call([]string{"CONFIG", "GET", name}).Result()
	count, rest, _ := resp.Array(reply)
	if err != nil || count != 2 {
		return "", err
	}
	_, rest, err = resp.Element(rest)
	value, _ := resp.Bulk(rest)
	return string(value), err
}

// Result returns the reply. An error reply becomes a ReplyError.
func (k *Call) Result() ([]byte, error) {
	if k.Err != nil {
		return nil, fmt.Errorf("%s: %w", k.Args[0], k.Err)
	}
	if text, isError := resp.ErrorText(k.Reply); isError {
		return nil, fmt.Errorf("%s: %w", k.Args[0], ReplyError(text))
	}
	return k.Reply, nil
}

// Text returns the reply, which must be a string or null. Null is "".
func (k *Call) Text() (string, error) {
	reply, err := k.Result()
	if err != nil || resp.IsNull(reply) {
		return "", err
	}
	b, ok := resp.Bulk(reply)
	if !ok {
		return "", fmt.Errorf("%s: %w", k.Args[0], ErrReply)
	}
	return string(b), nil
}

// ReplyError is an error that a server has returned. The server has then not executed the command.
type ReplyError string

func (e ReplyError) Error() string { return string(e) }

var ErrReply = errors.New("the server does not reply like Redis")

// ErrNoPermit matches the error of a call that was not executed, because the caller's own permit had expired.
var ErrNoPermit = errors.New("the permit has expired")

// ErrHandshakeRefused matches the error of a call that was not sent, because the server has refused the handshake.
var ErrHandshakeRefused = errors.New("the server has refused the handshake")

// IsReplyError reports whether err is an error that a server has returned.
func IsReplyError(err error) bool { return errors.As(err, new(ReplyError)) }

// IsRefusal reports whether err says that the server does not know a command, or does not permit it.
func IsRefusal(err error) bool {
	var reply ReplyError
	return errors.As(err, &reply) && resp.IsUnsupported(string(reply))
}

// rebuff is an error that tells whether the server or its machine has turned a connection away.
type rebuff interface {
	error
	IsRebuff() bool
}

// IsSilence reports whether a call has got neither a reply nor a rebuff. A stall of the server, the network or this process can cause that.
func IsSilence(err error) bool {
	if r, ok := errors.AsType[rebuff](err); ok && r.IsRebuff() {
		return false
	}
	return err != nil && !IsReplyError(err) && !errors.Is(err, ErrReply)
}

// Asker sends a command to database 0 of one server, like topology.Nodes.CallAt.
type Asker func(args ...string) (reply []byte, err error)

// Do sends a command. An error reply becomes an error.
func (ask Asker) Do(args ...string) error {
	_, err := ask.Call(args).Result()
	return err
}

// Text sends a command whose reply is a string or null.
func (ask Asker) Text(args ...string) (string, error) { return ask.Call(args).Text() }

// Integer sends a command whose reply is a number.
func (ask Asker) Integer(args ...string) (int64, error) {
	reply, err := ask.Call(args).Result()
	n, ok := resp.Integer(reply)
	if err == nil && !ok {
		err = fmt.Errorf("%s: %w", args[0], ErrReply)
	}
	return n, err
}

// HScan returns the pages of a hash, with about 1,000 fields each.
func (ask Asker) HScan(key string) iter.Seq2[scan.Page, error] {
	return scan.Pages("0", func(cursor string) ([]string, string, error) { return ask.HScanPage(key, cursor, 1000) })
}

// HScanPage returns about count fields of a hash, each followed by its value, and the next cursor.
func (ask Asker) HScanPage(key, cursor string, count int) (pairs []string, next string, err error) {
	reply, err := ask.Call([]string{"HSCAN", key, cursor, "COUNT", strconv.Itoa(count)}).Result()
	pairs, next, ok := scan.Parse(reply)
	if err == nil && !ok {
		err = fmt.Errorf("HSCAN: %w", ErrReply)
	}
	return pairs, next, err
}

func (ask Asker) Call(args []string) *Call {
	sent := &Call{Args: args}
	sent.Reply, sent.Err = ask(args...)
	return sent
}

// Call is a command for topology.World.CallAll, and its result.
type Call struct {
	Server, Database int
	Args             []string
	Reply            []byte
	Err              error
}

// KillBatch is how many connections a controller closes in one round trip.
const KillBatch = 64
