package router

import (
	"errors"
	"fmt"
	"strings"
)

// MaxServers is the maximum number of servers in a pool.
const MaxServers = 3125

// distributionKind is a row in the table of distributions.
type distributionKind struct {
	name string
	// check returns what is wrong with the servers' weights, or with names that this
	// distribution does not support. checkServers does the general checks.
	check func([]Server) error
	// build creates the distribution for servers that have passed the checks.
	build func([]Server) (distribution, error)
	// evenHashes is true if the distribution needs hashes that are evenly spread over 64 bits.
	evenHashes bool
}

// distributionKinds has all distributions, in the order of the manual.
var distributionKinds = []distributionKind{
	{"ring", checkRing, func(s []Server) (distribution, error) { return NewRing(s) }, true},
	{"ketama", checkKetama, newKetama, false},
	{"modula", checkModula, newModula, false},
	{"jump", checkJump, newJump, true},
	{"maglev", checkMaglev, newMaglev, true},
}

// Distributions returns the names of all distributions, in the order of the manual. The first
// one, ring, is the default.
//
// All hash functions work with all distributions. ketama and modula use the lower 32 bits of a
// hash, like twemproxy. ring, jump and maglev need 64 evenly spread bits, so hashes of 32 bits
// are first expanded with mix64.
func Distributions() []string {
	var names []string
	for _, k := range distributionKinds {
		names = append(names, k.name)
	}
	return names
}

// kind returns the pool's distribution, or nil if its name is unknown. If the pool does not name a distribution,
// kind returns the first one, ring.
func (p *Pool) kind() *distributionKind {
	for i := range distributionKinds {
		if k := &distributionKinds[i]; p.Distribution == k.name || p.Distribution == "" {
			return k
		}
	}
	return nil
}

// hash returns the name of the pool's hash function.
func (p *Pool) hash() string {
	if p.Hash == "" {
		return defaultHash
	}
	return p.Hash
}

// Check returns all errors in the description of a pool together, as one error. If there are none, it returns
// nil. New returns the same errors, with the name of the pool.
func Check(p Pool) error {
	_, tagErr := newHashTag(p.HashTag)
	_, spreadErr := newSpread(p.Spread)
	errs := []error{tagErr, spreadErr}
	if _, ok := hashes[p.hash()]; !ok {
		errs = append(errs, fmt.Errorf("hash %q: must be one of %s", p.Hash, strings.Join(hashNames, ", ")))
	}
	errs = append(errs, checkServers(p.Servers), p.checkShares())
	placed := p.namesAndWeights()
	if p.Shares != nil {
		errs = append(errs, checkServers(placed))
	}
	if kind := p.kind(); kind != nil {
		errs = append(errs, kind.check(placed))
	} else {
		errs = append(errs, fmt.Errorf("distribution %q: must be one of %s", p.Distribution, strings.Join(Distributions(), ", ")))
	}
	return errors.Join(errs...)
}

// checkServers checks the number of servers and their names.
func checkServers(servers []Server) error {
	if len(servers) == 0 {
		return errors.New("no servers")
	}
	if len(servers) > MaxServers {
		return fmt.Errorf("%d servers: at most %d", len(servers), MaxServers)
	}
	var errs []error
	seen := make(map[string]bool, len(servers))
	for i, s := range servers {
		switch {
		case s.Name == "":
			errs = append(errs, fmt.Errorf("server number %d has no name", i+1))
		case seen[s.Name]:
			errs = append(errs, fmt.Errorf("server %q: the name is used twice", s.Name))
		}
		seen[s.Name] = true
	}
	return errors.Join(errs...)
}

// checkWeights checks that each weight is between 1 and highest, and that their sum is at most
// highestSum. reason explains the limit for the sum.
func checkWeights(servers []Server, highest int, highestSum int64, reason string) error {
	var errs []error
	var sum int64
	for _, s := range servers {
		if s.Weight < 1 || s.Weight > highest {
			errs = append(errs, fmt.Errorf("server %q: weight %d: must be 1 to %d", s.Name, s.Weight, highest))
		} else {
			sum += int64(s.Weight)
		}
	}
	if sum > highestSum {
		errs = append(errs, fmt.Errorf("the sum of all weights is %d: it can be at most %d, because %s", sum, highestSum, reason))
	}
	return errors.Join(errs...)
}
