package discovery

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/hostname"
	"ringmain/internal/redisconn"
)

// sentinel is a Redis Sentinel process, with Ringmain's connections to it.
type sentinel struct {
	address string
	client  redisconn.Sentinel
	login   *login
	soon    chan struct{}
	// logged is the kind of the problem that Ringmain has logged last, or "" if the sentinel works.
	logged          string
	refusesReplicas bool // Ringmain has logged this
}

// newSentinel returns a sentinel. It does not connect yet.
func newSentinel(address string, s Settings) *sentinel {
	login := &login{settings: s}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		var secure *tls.Config
		if s.TLS != nil {
			secure = s.TLS(address)
		}
		return hostname.System.Connect(ctx, address, s.Timeout, secure)
	}
	return &sentinel{address: address, soon: make(chan struct{}, 1), login: login, client: redisconn.NewSentinel(redisconn.SentinelOptions{
		Address: address, ClientName: s.ClientName, Dial: dial, Credentials: login.credentials, Timeout: s.Timeout,
	})}
}

func (s *sentinel) close() { _ = s.client.Close() }

// ask asks the sentinel for the address and the epoch of a primary. If there is an error, the Answer is empty.
//
// ask first asks for the epoch. So if a failover happens between the two questions, the result has the new address with
// the old epoch. The old address with the new epoch would be worse, because it would win over the new address.
// That could still happen if the sentinel goes back to an earlier state between the questions. So if the address has
// changed, ask reads the epoch again, and takes the lower one.
func (s *sentinel) ask(ctx context.Context, name string) (Answer, error) {
	before, err := s.askState(ctx, name)
	if before.Address == "" {
		return Answer{}, err
	}
	// After a failover, GET-MASTER-ADDR-BY-NAME returns the new primary earlier than SENTINEL
	// MASTER does.
	at, err := s.client.GetMasterAddrByName(ctx, name).Result()
	switch {
	case errors.Is(err, redis.Nil):
		return Answer{}, nil
	case err != nil:
		return Answer{}, err
	case len(at) != 2 || !isHost(at[0]) || !isPort(at[1]):
		return Answer{}, fmt.Errorf("SENTINEL GET-MASTER-ADDR-BY-NAME returns an invalid address: %q", clip(strings.Join(at, " ")))
	}
	address := net.JoinHostPort(at[0], at[1])
	if address == before.Address {
		return before, nil
	}
	after, err := s.askState(ctx, name)
	if after.Address == "" {
		return Answer{}, err
	}
	return Answer{address, min(before.Epoch, after.Epoch)}, nil
}

// askState returns the reply to SENTINEL MASTER, whose address is not checked. If there is an error, or the sentinel
// knows no such primary, the Answer is empty.
func (s *sentinel) askState(ctx context.Context, name string) (Answer, error) {
	state, err := s.client.Master(ctx, name).Result()
	if isUnknown(err) {
		return Answer{}, nil
	}
	if err != nil {
		return Answer{}, err
	}
	epoch, err := strconv.ParseUint(state["config-epoch"], 10, 64)
	if err != nil {
		return Answer{}, fmt.Errorf("SENTINEL MASTER returns an invalid config-epoch: %q", clip(state["config-epoch"]))
	}
	return Answer{net.JoinHostPort(state["ip"], state["port"]), epoch}, nil
}

// isUnknown reports whether the sentinel has replied that it knows no primary with this name.
func isUnknown(err error) bool {
	var reply redis.Error
	return errors.As(err, &reply) && strings.HasPrefix(err.Error(), "ERR No such master")
}

// isHost reports whether s can be an IP address or a host name.
func isHost(s string) bool {
	if _, err := netip.ParseAddr(s); err == nil {
		return true
	}
	invalid := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '.' && r != '-' && r != '_'
	}
	return s != "" && len(s) <= 253 && !strings.ContainsFunc(s, invalid)
}

// isPort reports whether s is a port from 1 to 65535.
func isPort(s string) bool {
	n, err := strconv.ParseUint(s, 10, 16)
	return err == nil && n > 0
}

// report logs a new problem with the sentinel, and it logs when the sentinel works again.
func (s *sentinel) report(to Settings, r round) {
	text := ""
	if r.err != nil {
		text = clip(r.err.Error())
	} else if i := slices.Index(r.answers, Answer{}); i >= 0 {
		text = fmt.Sprintf("it knows no primary called %q", to.Masters[i])
	}
	// The texts of connection errors can contain port numbers, which change each time. So all
	// connection errors count as the same kind of problem.
	kind := text
	if r.err != nil && !isReply(r.err) {
		kind = "unreachable"
	}
	switch {
	case kind == s.logged:
	case kind == "":
		to.Log.Info("sentinel answers again", "sentinel", s.address)
	default:
		to.Log.Warn("sentinel does not tell where the primaries are", "sentinel", s.address, "cause", text)
	}
	s.logged = kind
}

// isReply reports whether err is an error reply from the sentinel. Otherwise, it is an error of the
// connection.
func isReply(err error) bool {
	var reply redis.Error
	return errors.As(err, &reply)
}

// maxShown is the maximum length of a sentinel's text in Ringmain's log, in bytes.
const maxShown = 200

// clip shortens a text to maxShown bytes.
func clip(s string) string {
	if len(s) > maxShown {
		return s[:maxShown] + "…"
	}
	return s
}

const (
	// If no message arrives on a subscription for pingAfter, Ringmain sends a PING.
	pingAfter = 5 * time.Second
	// After a subscription has failed, Ringmain subscribes again after retryPause.
	retryPause = time.Second
)

// listen subscribes to the sentinel's messages about new primaries. It calls onNews for each
// message. It also calls onNews when a subscription begins, because Ringmain may have missed
// messages before that. listen returns when ctx ends.
func (s *sentinel) listen(ctx context.Context, onNews func()) {
	for ctx.Err() == nil {
		subscription := s.client.Subscribe(ctx, "+promoted-slave", "+switch-master")
		stop := context.AfterFunc(ctx, func() { _ = subscription.Close() })
		receive(ctx, subscription, onNews)
		stop()
		_ = subscription.Close()
		pause(ctx, retryPause)
	}
}

// receive calls onNews for each message of a subscription. The first message confirms that the
// subscription has begun. receive returns when the subscription has failed.
func receive(ctx context.Context, subscription redisconn.Subscription, onNews func()) {
	for asked := false; ctx.Err() == nil; {
		message, err := subscription.ReceiveTimeout(ctx, pingAfter)
		var timeout net.Error
		switch {
		case err == nil:
			asked = false
			if !isPong(message) {
				onNews()
			}
		case errors.As(err, &timeout) && timeout.Timeout() && !asked:
			asked = true
			if subscription.Ping(ctx) != nil {
				return
			}
		default:
			return
		}
	}
}

// isPong reports whether a message is the reply to PING.
func isPong(message any) bool {
	_, ok := message.(*redis.Pong)
	return ok
}
