package simtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"ringmain/internal/config"
	realfleet "ringmain/internal/fleet"
)

var (
	errSeats        = errors.New("the wrong proxies are members")
	errEditIgnored  = errors.New("the list does not follow the files")
	errFormerMember = errors.New("former members leave traces")
	errStaleView    = errors.New("a standby shows an outdated fleet")
)

// seats is topology.max_members in a standbyRun.
const seats = 3

// standbyRun is a cache with sidecars that come and go, each under a new name. After the first failure, its methods let no time pass.
type standbyRun struct {
	*poolRun
	// three and four are the files with so many servers.
	three, four *config.Config
	err         error
}

// standbyScene begins with a number of sidecars that have the file three.
type standbyScene struct {
	sidecars int
	play     func(r *standbyRun)
}

func (s standbyScene) run(seed uint64, trace io.Writer) error {
	r := &standbyRun{poolRun: newPoolServers(seed, trace, true, poolMutant{})}
	r.cached, r.settings = false, func() string { return orderSettings }
	r.three, r.four = withSeats(r.file(r.servers[:3]), seats), withSeats(r.file(r.servers), seats)
	defer func() { r.remove(r.processes...) }()
	r.add(s.sidecars, r.three)
	if r.expectCalm(10 * time.Second); r.err == nil {
		r.pass(12 * time.Second) // the fleet learns its size
		s.play(r)
	}
	return r.err
}

func withSeats(file *config.Config, n int) *config.Config {
	changed := *file
	changed.Topology.MaxMembers = n
	return &changed
}

func fleetOf(p *process) *realfleet.Fleet { return p.rerouter.(*realfleet.Fleet) }

// add starts sidecars, and waits until they accept clients.
func (r *standbyRun) add(n int, file *config.Config) (added []*process) {
	for range n {
		p := r.newProcess(fmt.Sprint("sidecar", r.starts), file, true, 1)
		p.start()
		added = append(added, p)
	}
	r.await(func() bool { return !slices.ContainsFunc(added, func(p *process) bool { return !p.serves }) })
	return added
}

// remove kills sidecars for good.
func (r *standbyRun) remove(list ...*process) {
	for _, p := range list {
		p.kill()
	}
	r.processes = r.those(func(p *process) bool { return p.runs })
}

// stop is remove after an orderly stop.
func (r *standbyRun) stop(list ...*process) {
	for _, p := range list {
		p.stopPools()
	}
	r.pass(200 * time.Millisecond)
	r.remove(list...)
}

// roll replaces sidecars in a random order and manner.
func (r *standbyRun) roll(list []*process, file *config.Config) {
	rng := r.w.Rand()
	for _, i := range rng.Perm(len(list)) {
		surge := rng.IntN(2)
		r.add(surge, file)
		if rng.IntN(2) == 0 {
			r.stop(list[i])
		} else {
			r.remove(list[i])
		}
		r.add(1-surge, file)
		r.pass(r.between(0, time.Second))
	}
}

func (r *standbyRun) those(holds func(*process) bool) []*process {
	return slices.DeleteFunc(slices.Clone(r.processes), func(p *process) bool { return !holds(p) })
}

func (r *standbyRun) members() []*process {
	return r.those(func(p *process) bool { return fleetOf(p).IsMember() })
}

func (r *standbyRun) standbys() []*process {
	return r.those(func(p *process) bool { return !fleetOf(p).IsMember() })
}

func (r *standbyRun) coordinators() []*process {
	return r.those(func(p *process) bool { return p.rerouter.View().Decides })
}

// freeze makes sidecars stand still for a while. The servers drop their connections, because the model does not count idle time.
func (r *standbyRun) freeze(list []*process, lasts time.Duration) {
	for _, p := range list {
		r.suspend(lasts, p.allLoops()...)
		for _, host := range r.servers {
			r.w.Reset(p.host, host.Loop.Host())
		}
	}
}

func (r *standbyRun) pass(d time.Duration) {
	if r.err == nil {
		r.run(d)
	}
}

// expect fails with harm unless a condition holds within some time.
func (r *standbyRun) expect(within time.Duration, harm error, holds func() bool) {
	for end := r.w.Now() + within; r.err == nil && !holds(); r.pass(50 * time.Millisecond) {
		if r.w.Now() >= end {
			r.err = fmt.Errorf("%w: at %v, %d are members, with %s and %s%s", harm, r.w.Now(), len(r.members()), r.store.texts["census/main"],
				r.store.texts["files/main"], r.describe())
		}
	}
}

// expectFor fails with harm unless a condition holds all the time.
func (r *standbyRun) expectFor(d time.Duration, harm error, holds func() bool) {
	for end := r.w.Now() + d; r.err == nil && r.w.Now() < end; r.pass(50 * time.Millisecond) {
		r.expect(0, harm, holds)
	}
}

// expectCalm waits until the seats are filled, one member coordinates, and all servers are in use.
func (r *standbyRun) expectCalm(within time.Duration) {
	r.expect(within, errSeats, func() bool {
		return len(r.members()) == min(seats, len(r.processes)) && len(r.coordinators()) == 1 && r.healthy()
	})
}

// lists returns the condition that all sidecars use a list of n servers.
func (r *standbyRun) lists(n int) func() bool {
	return func() bool {
		return len(r.those(func(p *process) bool { return len(p.rerouter.Layout().WithKeys()) != n })) == 0
	}
}

// reroute returns the condition that some sidecars serve the keys of the first server elsewhere.
func reroute(list []*process) func() bool {
	return func() bool {
		return !slices.ContainsFunc(list, func(p *process) bool { return !p.statuses[0].Rerouted })
	}
}

// grow adds the fourth server by replacing some sidecars.
func (r *standbyRun) grow(list []*process) {
	r.roll(list, r.four)
	r.expect(25*time.Second, errEditIgnored, r.lists(4))
}

// request returns the answer to an operator's request to a sidecar.
func (r *standbyRun) request(p *process, request func(context.Context) error) error {
	answer := errNoProgress
	p.pace.Go(func() {
		defer p.pools.Attend(context.Background())()
		answer = request(context.Background())
	})
	r.expect(20*time.Second, errRefused, func() bool { return answer != errNoProgress })
	return answer
}
