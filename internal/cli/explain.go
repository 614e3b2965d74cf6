package cli

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"ringmain/internal/config"
	"ringmain/internal/topology/layout"
	"ringmain/router"
)

var explainCommand = Command{
	Name: "explain", Arguments: "[--config FILE] [--listener N | --pool NAME] [--json] [--escapes] KEY…",
	Summary: "Show where keys are stored, and why",
	Details: `Shows for each key: its pool, the part of the key that is hashed, the hash, the server, and the
servers that would take its place, in this order. For a lock or a counter, it shows the pattern and
the quorum. If the pool is a Redis Cluster, it asks the cluster's nodes. Otherwise, it does not
connect to any server. For a fleet's cache, it asks a running Ringmain for the names of the nodes.
Write -- before keys that begin with a hyphen.`,
}

// If the server of a key is out, another server takes its place. If this server is out, too, the next one takes its place,
// and so on. The text output shows the first nextShown of these servers. The JSON output has all of them.
const nextShown = 3

// explain runs `ringmain explain`.
func explain(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(explainCommand, stdout, stderr)
	file := flags.Config()
	flags.show("node")
	flags.hide("admin")
	listener := flags.Int("listener", 0, "for clients of listeners[`N`]")
	pool := flags.String("pool", "", "for the pool `NAME`, ignoring the routes")
	asJSON := flags.Bool("json", false, "print a JSON object for each key, with all servers in the order of choice")
	escapes := flags.Bool("escapes", false, `replace \xHH, \n, \\ and other escapes in keys`)
	typed, code, done := flags.Parse(args)
	if done {
		return code
	}
	keys, err := keysOf(typed, *escapes)
	if err != nil {
		return flags.UsageError("%v", err)
	}
	cfg, snapshot, err := load(ctx, file, false)
	if err != nil {
		return flags.Fail(err)
	}
	if takeNamesInUse(ctx, flags, file, cfg) {
		pools, routes := layout.Placement(cfg)
		if snapshot, err = router.New(1, pools, routes); err != nil {
			return flags.Fail(err)
		}
	}
	if *listener == 0 { // a Sentinel in front of the others leaves the default as it is
		*listener = slices.IndexFunc(cfg.Listeners, func(l config.Listener) bool { return !l.IsSentinel() })
	}
	scope, err := scopeOf(cfg, snapshot, *listener, *pool)
	if err != nil {
		return flags.Fail(err)
	}
	x := explainer{cfg, snapshot, scope, clusterMaps{}, flags}
	for i, key := range keys {
		if ctx.Err() != nil {
			return flags.Fail(ctx.Err())
		}
		output, err := x.explain(ctx, key)
		if err == nil {
			err = write(stdout, output, *asJSON, i > 0)
		}
		if err != nil {
			return flags.Fail(err)
		}
	}
	return ExitOK
}

// keyOutput is the output for a key. It can be printed as text, or encoded as JSON.
type keyOutput interface{ print(w io.Writer) error }

// write prints the output for a key. If afterAnother is set, this is not the first key, and write first prints an empty
// line, except in JSON.
func write(w io.Writer, output keyOutput, asJSON, afterAnother bool) error {
	if asJSON {
		return json.NewEncoder(w).Encode(output)
	}
	if afterAnother {
		fmt.Fprintln(w)
	}
	return output.print(w)
}

// explainer explains where keys are stored. The answer is for the clients of one listener, or for a single pool.
type explainer struct {
	cfg      *config.Config
	snapshot *router.Snapshot
	scope    router.Scope
	clusters clusterMaps
	flags    *Flags
}

func (x *explainer) explain(ctx context.Context, key []byte) (keyOutput, error) {
	p, matched := patternOf(x.cfg, key)
	if matched && !p.Owner() {
		return quorumKeyOf(x.cfg, p, key), nil
	}
	e := explanationOf(x.cfg, x.snapshot, x.scope, key)
	if matched {
		e.Plain = p.Name()
	}
	if x.cfg.Pools[e.Pool].ByDNS() {
		return nil, fmt.Errorf("key \"%s\" is in pool %s, which has discovery: dns: its server depends on the current addresses of the DNS names", e.Key, e.Pool)
	}
	if e.HashSlot != nil {
		if err := x.clusters.find(ctx, x.flags, x.cfg, e); err != nil {
			return nil, fmt.Errorf("key \"%s\" is in pool %s, in hash slot %d, %w", e.Key, e.Pool, *e.HashSlot, err)
		}
	}
	return e, nil
}

// keysOf converts the keys that the user has typed to bytes. If escapes is true, it also replaces escapes such as \n with
// the bytes that they stand for.
func keysOf(typed []string, escapes bool) ([][]byte, error) {
	if len(typed) == 0 {
		return nil, errors.New("missing argument KEY")
	}
	var keys [][]byte
	for _, t := range typed {
		key := []byte(t)
		if escapes {
			var bad string
			if key, bad = unescape(t); bad != "" {
				return nil, fmt.Errorf(`key %q: %.4q is not a valid escape; write a backslash as \\`, t, bad)
			}
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// scopeOf returns the scope with which the snapshot selects the pool of a key. If pool is "", scopeOf returns the scope
// of the listener's clients. Otherwise, it returns a scope in which all keys are in this pool.
func scopeOf(cfg *config.Config, snapshot *router.Snapshot, listener int, pool string) (router.Scope, error) {
	if pool == "" {
		if listener < 0 || listener >= len(cfg.Listeners) {
			return 0, fmt.Errorf("there is no listeners[%d]: use 0 to %d", listener, len(cfg.Listeners)-1)
		}
		if cfg.Listeners[listener].IsSentinel() {
			return 0, fmt.Errorf("listeners[%d] is a Sentinel, which serves no keys: choose another one with --listener", listener)
		}
		pool = cfg.Listeners[listener].Pool
	}
	scope, ok := snapshot.ScopeOf(pool)
	if !ok {
		return 0, fmt.Errorf("there is no pool %q; pools are %s", pool,
			strings.Join(slices.Sorted(maps.Keys(cfg.Pools)), ", "))
	}
	return scope, nil
}

// server describes a server in the output of `ringmain explain`.
type server struct {
	Name string `json:"name"`
	// Address is empty for embedded servers, because they only have an address while Ringmain runs. It is also empty if
	// Ringmain gets the address from Sentinel.
	Address string `json:"address"`
	// Master is the name of the server in Sentinel. It is empty if the pool does not use Sentinel.
	Master string `json:"master,omitempty"`
}

func (s server) String() string {
	where := cmp.Or(s.Address, "embedded")
	if s.Master != "" {
		where = "primary " + strconv.Quote(s.Master) + " in Sentinel"
	}
	return strconv.Quote(s.Name) + "\t" + where
}

func serverOf(cfg *config.Config, s router.Server) server {
	out := server{Name: s.Name, Address: s.Address}
	for _, n := range cfg.Pools[s.Pool].Nodes {
		if n.Name == s.Name {
			out.Master = n.Master
		}
	}
	return out
}

// explanation is the output for an ordinary key.
type explanation struct {
	// Key is the key. Hashed is the part of the key that is hashed. In both, bytes that are not printable are escaped as in
	// Go. KeyHex and HashedHex have the exact bytes.
	Key    string `json:"key"`
	KeyHex string `json:"key_hex"`
	// If the key matches a pattern of locks or counters with mode: owner, Plain is this pattern. Such a key is stored in a
	// pool like an ordinary key. For ordinary keys, Plain is empty.
	Plain     string  `json:"plain,omitempty"`
	Pool      string  `json:"pool"`
	Route     *string `json:"route"` // null if the pool was not selected by a route
	Hashed    string  `json:"hashed"`
	HashedHex string  `json:"hashed_hex"`
	Hash      string  `json:"hash"`
	HashHex   string  `json:"hash_hex"`
	// HashDecimal is a string, because some JSON parsers cannot read 64-bit numbers.
	HashDecimal string `json:"hash_decimal"`
	// Anchored is set if the pool does not spread the key, so that its hash does not matter. Guessed is set if the pool is managed, and
	// may then have kept such keys on another node than Server.
	Anchored     bool   `json:"anchored,omitempty"`
	Guessed      bool   `json:"guessed,omitempty"`
	Distribution string `json:"distribution"`
	// HashSlot is the key's hash slot if the pool is a Redis Cluster.
	HashSlot *int   `json:"hash_slot,omitempty"`
	Database int    `json:"database"`
	Server   server `json:"server"`
	// Reads is the pool's setting pools.*.reads. It is empty if the server has no replicas.
	Reads    string   `json:"reads,omitempty"`
	Replicas []string `json:"replicas,omitempty"` // addresses
	// Next has the servers that would take the place of Server if it were out. They are in the order in which Ringmain
	// would use them.
	Next []server `json:"next"`
}

// explanationOf explains a key that no quorum stores. If the key's pool is a Redis Cluster, the result has no server yet.
// The caller must then call clusterMaps.find to add the server.
func explanationOf(cfg *config.Config, snapshot *router.Snapshot, scope router.Scope, key []byte) *explanation {
	e := snapshot.Explain(scope, key)
	out := &explanation{
		Key: escape(key), KeyHex: hex.EncodeToString(key),
		Pool: e.Pool, Hashed: escape(e.HashedPart), HashedHex: hex.EncodeToString(e.HashedPart),
		Hash: e.HashName, HashHex: fmt.Sprintf("0x%x", e.Hash), HashDecimal: strconv.FormatUint(e.Hash, 10),
		Distribution: e.Distribution, Database: cfg.Pools[e.Pool].Database, Next: []server{},
	}
	pool := cfg.Pools[e.Pool]
	out.Anchored, out.Guessed = e.Anchored, e.Anchored && pool.IsManaged() && len(pool.Nodes) > 1
	if scope == router.ByRoutes && len(cfg.Routes) > 0 {
		out.Route = &e.Route
	}
	if e.HashSlot > 0 {
		slot := e.HashSlot - 1
		out.HashSlot = &slot
		return out
	}
	for i, choice := range e.Choices {
		s := serverOf(cfg, snapshot.Servers[choice])
		if i == 0 {
			out.Server = s
			out.addReplicas(cfg.Pools[e.Pool], s.Name)
			out.Server.Name = cmp.Or(e.Name, s.Name)
		} else {
			out.Next = append(out.Next, s)
		}
	}
	return out
}

func (e *explanation) addReplicas(pool *config.Pool, name string) {
	for _, n := range pool.Nodes {
		if n.Name == name && len(n.Replicas) > 0 {
			e.Reads, e.Replicas = pool.Reads, n.Replicas
		}
	}
}

// print writes the explanation as text.
func (e *explanation) print(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "key\t\"%s\"\n", e.Key)
	if e.Plain != "" {
		fmt.Fprintf(t, "plain\tby %s, which has mode: owner\n", e.Plain)
	}
	fmt.Fprintf(t, "pool\t%s%s\n", e.Pool, e.selectedBy())
	e.printHashing(t)
	fmt.Fprintf(t, "server\t%v\tdatabase %d\n", e.Server, e.Database)
	if e.Reads != "" {
		fmt.Fprintf(t, "replicas\t%s\treads: %s\n", strings.Join(e.Replicas, ", "), e.Reads)
	}
	for i, next := range e.Next {
		label := ""
		if i == 0 {
			label = "next"
		}
		if i == nextShown {
			fmt.Fprintf(t, "\tand %d more\n", len(e.Next)-i)
			break
		}
		fmt.Fprintf(t, "%s\t%v\n", label, next)
	}
	return t.Flush()
}

// printHashing writes the rows about the key's hash.
func (e *explanation) printHashing(t io.Writer) {
	if e.Anchored {
		fmt.Fprintf(t, "spread\tno: \"%s\" begins with none of the prefixes\n", e.Hashed)
		if e.Guessed {
			fmt.Fprintln(t, "\tA managed pool may have kept such keys on another node than the first: see ringmain status.")
		}
		return
	}
	fmt.Fprintf(t, "hashed\t\"%s\"\n", e.Hashed)
	fmt.Fprintf(t, "hash\t%s\t%s\t%s\n", e.Hash, e.HashHex, e.HashDecimal)
	if e.HashSlot != nil {
		fmt.Fprintf(t, "hash slot\t%d\n", *e.HashSlot)
	} else {
		fmt.Fprintf(t, "distribution\t%s\n", e.Distribution)
	}
}

// selectedBy returns a text that says how the pool was selected. In the output, this text comes after the name of
// the pool.
func (e *explanation) selectedBy() string {
	switch {
	case e.Route == nil:
		return ""
	case *e.Route == "":
		return "\tby the route without a prefix"
	}
	return "\tby the route with prefix " + strconv.Quote(*e.Route)
}

// escape returns b as text. Bytes that are not printable are escaped as in Go.
func escape(b []byte) string {
	quoted := strconv.Quote(string(b))
	return quoted[1 : len(quoted)-1]
}

// unescape replaces the escapes in s with the bytes that they stand for. If an escape is invalid, the result bad
// is the part of s that begins with this escape.
func unescape(s string) (b []byte, bad string) {
	for s != "" {
		r, multibyte, rest, err := strconv.UnquoteChar(s, 0)
		if err != nil {
			return nil, s
		}
		switch {
		case multibyte && s[0] != '\\':
			b = append(b, s[:len(s)-len(rest)]...) // keep bytes that are not UTF-8
		case multibyte:
			b = utf8.AppendRune(b, r)
		default:
			b = append(b, byte(r))
		}
		s = rest
	}
	return b, ""
}
