package integration

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

// randomScene runs random commands of several clients on Ringmain and on a reference Redis: transactions, watched
// keys, blocking commands and databases. Both sides must finish each step before the next one.
type randomScene struct {
	*testing.T
	st     *sceneTest
	rng    *rand.Rand
	tag    string
	sides  [2]*sceneClients     // Ringmain, Redis
	ids    [2]map[string]string // CLIENT ID on both sides, by name
	waits  []string             // the blocked clients, in no order
	multi  map[string]bool      // clients in a transaction
	played []string             // all commands so far
	bad    bool                 // a reply differed
}

var clientNames = []string{"a", "b", "C", "d"}

// steps are commands that a client may send. ~ stands for a hash tag, # for a small number, and @ for the ID of
// another client.
var steps = []string{
	"SET k~# v#", "GET k~#", "INCR n~#", "DEL k~# l~# z~# n~#", "MSET k~# a# n~# #", "MGET k~# n~# l~#", "EXISTS k~# l~#",
	"RPUSH l~# a# b#", "RPUSH l~# c#", "LPUSH l~# d#", "LPOP l~#", "LRANGE l~# 0 -1", "LMOVE l~# l~# LEFT RIGHT", "SET l~# notalist",
	"ZADD z~# # m#", "ZRANGE z~# 0 -1 WITHSCORES", "XADD x~# 5-* f v#", "XLEN x~#",
	"MULTI", "MULTI", "MULTI", "EXEC", "EXEC", "EXEC", "EXEC", "EXEC", "DISCARD", "WATCH k~#", "WATCH k~# l~# n~#", "WATCH n~#", "UNWATCH",
	"BLPOP l~# 0", "BLPOP l~# l~# l~# 0", "BRPOP l~# 0", "BLMOVE l~# l~# LEFT RIGHT 0", "BZPOPMIN z~# z~# 0", "BLMPOP 0 2 l~# l~# LEFT COUNT 2",
	"EVAL \"return redis.call('incr',KEYS[1])\" 1 n~#", "EVAL \"return redis.call('rpush',KEYS[1],ARGV[1])\" 1 l~# e#",
	"SELECT 0", "SELECT #", "HELLO 2", "HELLO 3", "RESET", "PING", "ECHO #", "CLIENT UNBLOCK @", "CLIENT UNBLOCK @ ERROR", "NOSUCH #", "GET", "BLPOP l~# x",
	"COPY k~# n~# DB #", "MOVE k~# #", "RENAME k~# k~#",
}

func (im *randomScene) step() {
	name := clientNames[im.rng.IntN(len(clientNames))]
	for im.isWaiting(name) {
		name = clientNames[im.rng.IntN(len(clientNames))]
	}
	text := steps[im.rng.IntN(len(steps))]
	verb, _, _ := strings.Cut(text, " ")
	if im.multi[name] && (verb == "SELECT" || verb == "HELLO" || verb == "CLIENT") { // refused by Ringmain
		return
	}
	if newer() && im.multi[name] && (verb == "MULTI" || verb == "WATCH") { // Valkey aborts the transaction for these
		return
	}
	if im.st.login != nil && refusedIn(im.T, name+" "+text) != "" {
		return
	}
	for strings.Contains(text, "#") {
		text = strings.Replace(text, "#", fmt.Sprint(im.rng.IntN(3)), 1)
	}
	text = strings.ReplaceAll(text, "~", im.tag)
	other := clientNames[im.rng.IntN(len(clientNames))]
	im.played = append(im.played, name+" "+strings.ReplaceAll(text, "@", "<"+other+">"))
	before := len(im.waits)
	for i, side := range im.sides {
		side.runLine(name + "> " + strings.ReplaceAll(text, "@", im.ids[i][other]))
	}
	switch verb {
	case "MULTI":
		im.multi[name] = true
	case "EXEC", "DISCARD", "RESET":
		im.multi[name] = false
	}
	// Redis shows whether the client is blocked now.
	waits := im.awaitReply(name, before)
	if waits {
		im.waits = append(im.waits, name)
	} else {
		im.compare(name)
	}
	if verb == "RESET" {
		im.sides[0].logIn(im.sides[0].client(name))
	}
	im.compareUnblocked()
}

func (im *randomScene) isWaiting(name string) bool {
	for _, other := range im.waits {
		if other == name {
			return true
		}
	}
	return false
}

// awaitReply waits until Redis has replied or the client is blocked. It reports whether the client is blocked.
func (im *randomScene) awaitReply(name string, before int) (waits bool) {
	reference := im.sides[1]
	eventually(im.T, "the reply to "+im.played[len(im.played)-1], func() bool {
		if reference.client(name).pending() {
			return true
		}
		waits = blockedOn(im.T, reference.servers) == before+1
		return waits && !reference.client(name).pending()
	})
	return waits
}

// pending reports whether data has arrived that was not returned yet.
func (w *wire) pending() bool {
	if len(w.buf) > 0 {
		return true
	}
	if err := w.SetReadDeadline(time.Now().Add(time.Millisecond)); err != nil {
		return false
	}
	var b [64 << 10]byte
	n, _ := w.Read(b[:])
	w.buf = append(w.buf, b[:n]...)
	return n > 0
}

func (im *randomScene) compare(name string) {
	got, want := im.sides[0].client(name).next(), im.sides[1].client(name).next()
	if !sameReply(got, want) {
		im.bad = true
		im.Errorf("%s: %q, want %q", im.played[len(im.played)-1], clip(got), clip(want))
	}
}

// sameReply compares replies. Those to HELLO differ in the client's ID.
func sameReply(got, want string) bool {
	const hello = "$6\r\nserver\r\n$5\r\nredis\r\n"
	if newer() && strings.HasPrefix(got, "-") && strings.HasPrefix(want, "-") {
		return true // newer servers word some errors differently
	}
	return got == want || strings.Contains(withoutIdentity(want), hello) && strings.Contains(withoutIdentity(got), hello)
}

// compareUnblocked compares the replies to clients that are no longer blocked.
func (im *randomScene) compareUnblocked() {
	for {
		left := blockedOn(im.T, im.sides[1].servers)
		if left == len(im.waits) {
			break
		}
		for i := 0; i < len(im.waits); i++ {
			if name := im.waits[i]; im.sides[1].client(name).pending() {
				im.waits = append(im.waits[:i], im.waits[i+1:]...)
				im.compare(name)
				i--
			}
		}
	}
	im.sides[0].blocked(fmt.Sprint(len(im.waits)))
}

func TestRandomCommandsOfSeveralClientsReplyAsRedisDoes(t *testing.T) {
	tier.Long(t)
	plays, length := 12, 120
	if torture() {
		plays, length = 400, 400
	}
	st := newSceneTest(t, 3, loops(2))
	for n := range uint64(plays) {
		seed := tier.FirstSeed(t) + n
		if !t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { runRandomScene(t, st, seed, length) }) {
			break
		}
	}
}

func runRandomScene(t *testing.T, st *sceneTest, seed uint64, length int) {
	im := &randomScene{T: t, multi: map[string]bool{}, st: st, rng: rand.New(rand.NewPCG(seed, 1)), tag: fmt.Sprintf("{p%d}", seed)}
	im.sides = st.sides(t)
	defer func() {
		if t.Failed() {
			t.Logf("played:\n%s\nwaiting: %v", strings.Join(im.played, "\n"), im.waits)
		}
	}()
	for i, side := range im.sides {
		im.ids[i] = map[string]string{}
		for _, name := range clientNames {
			im.ids[i][name] = strings.Trim(side.client(name).do("CLIENT", "ID"), ":\r\n")
		}
	}
	for n := 0; n < length && !im.bad; n++ {
		if len(im.waits) == len(clientNames) {
			w, reference := im.sides[0].client("another"), im.sides[1].client("another")
			name := im.waits[0]
			im.played = append(im.played, "CLIENT UNBLOCK <"+name+">")
			expect(t, "CLIENT UNBLOCK", w.do("CLIENT", "UNBLOCK", im.ids[0][name]), reference.do("CLIENT", "UNBLOCK", im.ids[1][name]))
			im.compareUnblocked()
			continue
		}
		im.step()
	}
	for _, side := range im.sides {
		side.leave()
	}
}
