package simtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/testkit/tier"
	"ringmain/resp"
)

var (
	errStartsOver     = errors.New("a counter starts over")
	errCounterRefused = errors.New("a counter fails needlessly")
)

// deployment gives running sidecars a pattern for the counters serial:*, which they have kept as ordinary keys.
type deployment struct {
	*sidecarRun
	inFleet bool
	// highest has the highest number that each counter has returned.
	highest map[serial]int64
}

// serial is a counter. Its home is the server of the cache with that index.
type serial struct{ database, home int }

func (s serial) key() string { return "serial:" + sidecarTags()[s.home] }

func (d *deployment) parse(rest string) *config.Config {
	nodes := "nodes: [{name: a, address: '10.0.1.1:6379'}, {name: b, address: '10.0.1.2:6379'}, {name: c, address: '10.0.1.3:6379'}]"
	pool := sidecarFile().Pools["main"]
	text := fmt.Sprintf("loops: 2\ndatabases: [0, 1]\npools: {main: {distribution: %s, %s}}\n%s", pool.Distribution, nodes, rest)
	cfg, err := config.Parse("simulation", []byte(text))
	if err != nil {
		panic(err)
	}
	return cfg
}

// files returns those before and after the deployment, and initialises the quorum of the new counters.
func (d *deployment) files() (before, after *config.Config) {
	const quorum = "quorums: {%[1]s: {nodes: ['10.0.1.7:6379', '10.0.1.8:6379', '10.0.1.9:6379']}}\ncounters: [{keys: 'serial:*', quorum: %[1]s}]"
	(&sidecarRun{director: d.director, quorum: d.servers[6:], file: d.parse(fmt.Sprintf(quorum, "safe"))}).initialiseQuorum()
	after = d.parse(fmt.Sprintf(quorum, "serial"))
	if !d.inFleet {
		return d.parse(""), after
	}
	both := *sidecarFile()
	both.Quorums = map[string]*config.Quorum{"safe": both.Quorums["safe"], "serial": after.Quorums["serial"]}
	both.Counters = slices.Concat(both.Counters, after.Counters)
	return sidecarFile(), &both
}

// start adds a sidecar whose clients count and read, with pauses that can hide them from an adoption.
func (d *deployment) start() {
	p := d.addSidecar()
	d.awaitStart(p)
	longest := []time.Duration{200 * time.Millisecond, 2 * time.Second, 8 * time.Second}[d.w.Rand().IntN(3)]
	for database := range sidecarDatabases {
		c := &client{s: &d.scene, address: p.address(d.w.Rand().IntN(len(p.loops))), think: d.upTo(longest), greeting: []string{"SELECT", strconv.Itoa(database)}}
		var counter serial
		var before int64
		c.next = func() []string {
			counter = serial{database, d.w.Rand().IntN(len(d.cache))}
			before = d.highest[counter]
			return []string{[]string{"INCR", "GET"}[d.w.Rand().IntN(2)], counter.key()}
		}
		c.done = func(args []string, reply []byte) { d.check(p, counter, args[0], before, reply) }
		p.clients = append(p.clients, c)
		c.start()
	}
}

// check takes a reply. before is the counter's highest number when the command was sent.
func (d *deployment) check(p *sidecar, counter serial, command string, before int64, reply []byte) {
	if reply == nil || resp.IsError(reply) {
		return
	}
	n, isInteger := resp.Integer(reply)
	if text, _ := resp.Bulk(reply); !isInteger {
		n, _ = resp.ParseInteger(text)
	}
	// A cache may forget: it empties a server that was out, unless it knows which keys have changed.
	_, isKept := d.cache[counter.home].Get(counter.database, counter.key())
	switch {
	case n > before || n == before && command == "GET":
		d.highest[counter] = max(d.highest[counter], n)
	case isKept:
		d.abort(fmt.Errorf("%w: after %d, %s answers %s for %v with %q", errStartsOver, before, p.host, command, counter, reply))
	}
}

// adopt runs ringmain quorum adopt for a random sidecar, which may leave meanwhile.
func (d *deployment) adopt() (err error) {
	list := d.serving()
	if err = errors.New("interrupted"); len(list) == 0 {
		return err
	}
	p, ended := list[d.w.Rand().IntN(len(list))], false
	p.pace.Go(func() {
		result, failure := p.quorums.AdoptCounters(context.Background(), false, func(string) {})
		d.note("%s adopts %d counters: %v", p.host, result.Adopted.Count, failure)
		err, ended = failure, true
	})
	for !ended && !p.gone {
		d.director.sleep(50 * time.Millisecond)
	}
	return err
}

// expectNumber sends INCR to all sidecars.
func (d *deployment) expectNumber(key string) {
	for _, p := range d.present() {
		d.awaitStart(p)
		reply, end := d.sendTo(p.address(0), "INCR "+key)
		if _ = end(); !strings.HasPrefix(reply, ":") {
			d.abort(fmt.Errorf("%w: %s answers INCR %s with %q", errCounterRefused, p.host, key, reply))
		}
	}
}

// roll replaces all sidecars one by one.
func (d *deployment) roll() {
	for _, old := range d.present() {
		d.start()
		d.director.sleep(d.between(0, 6*time.Second))
		old.leave()
	}
}

// disturb takes a server of the cache away for a while, with its data.
func (d *deployment) disturb() {
	host := d.cache[d.w.Rand().IntN(len(d.cache))]
	host.saved = host.Snapshot()
	end := []serverFault{(*sidecarRun).hang, (*sidecarRun).crash}[d.w.Rand().IntN(2)](d.sidecarRun, host)
	d.director.sleep(d.between(0, 10*time.Second))
	end()
}

// play deploys the pattern while an impatient operator tries to adopt the counters. Afterwards, they need no pool.
func (d *deployment) play() {
	rng := d.w.Rand()
	before, after := d.files()
	d.file = before
	for range 1 + rng.IntN(3) {
		d.start()
	}
	if d.inFleet {
		d.awaitService()
		d.awaitCache()
	}
	for database := range sidecarDatabases {
		for home, host := range d.cache {
			host.Set(database, serial{database, home}.key(), "4711")
			d.highest[serial{database, home}] = 4711
		}
	}
	d.director.sleep(time.Second) // for the replies from before these numbers
	d.file = after
	isDeployed, operators := false, pace.Group{World: d.director}
	for range rng.IntN(3) {
		operators.Go(func() {
			for ; !isDeployed; d.director.sleep(d.between(0, 3*time.Second)) {
				_ = d.adopt()
			}
		})
	}
	d.roll()
	if rng.IntN(2) == 0 {
		operators.Go(d.disturb)
		d.roll()
	}
	isDeployed = true
	operators.Wait()
	d.director.sleep(d.between(0, 8*time.Second))
	d.awaitAdoption()
	d.loseThePool()
}

// awaitAdoption repeats the command until it succeeds. Sidecars that have vanished keep their connections for longer than an operator waits.
func (d *deployment) awaitAdoption() {
	for _, p := range d.started {
		for _, host := range d.servers {
			if p.gone {
				d.w.Partition(p.host, host.Loop.Host(), false)
			}
		}
	}
	d.await(func() string {
		if err := d.adopt(); err != nil {
			return err.Error()
		}
		return ""
	})
	if d.inFleet {
		d.awaitSettled()
		d.settled = false // which would forbid errors while all servers of the cache hang
	}
	for home := range d.cache {
		d.expectNumber(serial{0, home}.key())
	}
}

// loseThePool lets all its servers hang, for the sidecars that run and for new ones.
func (d *deployment) loseThePool() {
	d.director.sleep(2 * time.Second)
	var ends []func()
	for _, host := range d.cache {
		ends = append(ends, d.hang(host))
	}
	d.expectNumber(serial{}.key())
	d.expectNumber("serial:new")
	for _, old := range d.present() {
		old.leave()
	}
	d.start()
	d.expectNumber("serial:newer")
	for _, end := range ends {
		end()
	}
}

func deploy(inFleet bool) func(uint64, io.Writer) error {
	return func(seed uint64, trace io.Writer) error {
		return errorOf(runSidecarsOn(9, seed, trace, nil, func(r *sidecarRun) {
			(&deployment{sidecarRun: r, inFleet: inFleet, highest: map[serial]int64{}}).play()
		}))
	}
}

func TestCountersKeepTheirNumbersWhenAFleetGetsTheirPattern(t *testing.T) {
	tier.Long(t)
	explore(t, costlySeeds(mutantSeeds, 1000), deploy(true))
}

func TestCountersKeepTheirNumbersWhenPlainSidecarsGetTheirPattern(t *testing.T) {
	explore(t, costlySeeds(mutantSeeds, 1000), deploy(false))
}
