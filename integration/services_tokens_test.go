package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/redistest"
)

// tokenService closes a connection when the token of its latest login expires.
type tokenService struct {
	*redistest.Relay
	server *redistest.Server

	mu     sync.Mutex
	tokens map[*redistest.Link]string
}

var tokenInLogin = regexp.MustCompile(`(?i)\nAUTH\r\n\$3\r\napp\r\n\$\d+\r\n(token\d+)\r\n`)

func startTokenService(t *testing.T) *tokenService {
	s := &tokenService{server: redistest.Start(t), tokens: map[*redistest.Link]string{}}
	s.Relay = redistest.StartRelay(t, s.server.Addr())
	s.Filter(redistest.ToServer, func(l *redistest.Link) redistest.Filter {
		return func(request []byte) []byte {
			if login := tokenInLogin.FindSubmatch(request); login != nil {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.tokens[l] = string(login[1])
			}
			return request
		}
	})
	return s
}

// users returns the open connections whose login has a token.
func (s *tokenService) users(token string) (links []*redistest.Link) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for l, own := range s.tokens {
		if own == token && !l.Ended(redistest.ToServer) {
			links = append(links, l)
		}
	}
	return links
}

// In make torture, each token expires five seconds after its successor has come, twelve times: an hour of tokens that last five minutes.
// Otherwise, it expires when no connection uses it any more.
func TestClientsGetNoErrorsWhileTokensExpire(t *testing.T) {
	t.Parallel()
	changes := 2
	if torture() {
		changes = 12
	}
	s, file := startTokenService(t), filepath.Join(t.TempDir(), "token")
	issue := func(n int) {
		execute(t, s.server, "ACL", "SETUSER", "app", "on", "~*", "&*", "+@all", fmt.Sprint(">token", n))
		succeed(t, os.WriteFile(file+".new", fmt.Append(nil, "token", n), 0o600))
		succeed(t, os.Rename(file+".new", file))
	}
	issue(0)
	r := startFrom(t, poolText("nodes: ['%s'], health: {timeout: 10s}, auth: {username: app, password_file: %s}", s.Addr(), file))
	load := ledger.New(ledger.Options{Addr: r.Addr(), Actors: 2, Pairs: 20, Seed: 9})
	t.Cleanup(load.Close)
	succeed(t, load.Fill(testTimeout))
	publisher, subscriber, waiter, patient, watcher := dial(t, r.Addr()), dial(t, r.Addr()), dial(t, r.Addr()), dial(t, r.Addr()), dial(t, r.Addr())
	subscriber.do("SUBSCRIBE", "news")
	watcher.do("WATCH", "watched")
	waiter.command("BLPOP", "queue", "0")
	patient.command("BLPOP", "queue", "3600")
	eventually(t, "the clients wait", func() bool {
		return strings.Contains(execute(t, s.server, "INFO", "clients").(string), "blocked_clients:2\r")
	})
	leaver := dial(t, r.Addr()) // its connection must be killed, which the waiting ones cannot do
	leaver.command("BLPOP", "other", "0")
	eventually(t, "it waits, too", func() bool {
		return strings.Contains(execute(t, s.server, "INFO", "clients").(string), "blocked_clients:3\r")
	})
	leaver.Close()
	load.Begin()
	for n := range changes {
		issue(n + 1)
		old, end := fmt.Sprint("token", n), time.Now().Add(5*time.Second)
		eventually(t, "no connection has the earlier token", func() bool {
			expect(t, "PUBLISH", publisher.do("PUBLISH", "news", old), ":1\r\n")
			expect(t, "the message", subscriber.next(), array("message", "news", old))
			return torture() && time.Now().After(end) || !torture() && len(s.users(old)) == 0
		})
		execute(t, s.server, "ACL", "SETUSER", "app", "<"+old)
		for _, l := range s.users(old) {
			l.Cut()
		}
	}
	load.End()
	if checkLedger(t, load); load.Refused.Load()+load.Uncertain.Load() > 0 || r.log.contains("connection to server lost") {
		t.Errorf("commands or connections have failed: %v", load)
	}
	publisher.do("RPUSH", "queue", "job", "job")
	expect(t, "BLPOP without a timeout", waiter.next(), array("queue", "job"))
	expect(t, "BLPOP with a timeout", patient.next(), array("queue", "job"))
	expectReplies(t, watcher, [2]string{"MULTI", "+OK"}, [2]string{"SET watched 1", "+QUEUED"}, [2]string{"EXEC", "*1\r\n+OK"})
}
