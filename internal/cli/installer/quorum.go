package installer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"time"

	"ringmain/internal/cli/production"
	"ringmain/internal/config"
	"ringmain/internal/consensus/terms"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/quorums"
	"ringmain/internal/redisconn"
)

// This file keeps the machine's server of the generated quorum able to vote. All machines get the same files, so a mistake would cost the
// majority.

func (s *fileSet) loadQuorum() error {
	if _, err := s.add(production.QuorumFile); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (s *fileSet) quorumName() string { return s.line(production.QuorumFile) }

// quorum returns the generated quorum, or nil.
func (s *fileSet) quorum() *config.Quorum {
	if s.config == nil {
		return nil
	}
	return s.config.Quorums[s.quorumName()]
}

// quorumServer returns the index and the port of this machine's server in the generated quorum, or -1 and "".
func (s *fileSet) quorumServer() (index int, port string) {
	if q := s.quorum(); q != nil {
		for i, address := range q.Nodes {
			if host, port, _ := net.SplitHostPort(address); host == s.host() {
				return i, port
			}
		}
	}
	return -1, ""
}

func (s *fileSet) isInQuorum(one *server) bool {
	_, port := s.quorumServer()
	return one.port == port
}

// sharedSettings returns what the servers of the generated quorum must store for these files, or the zero value if there is none.
func (s *fileSet) sharedSettings() terms.Shared {
	if s.quorum() == nil {
		return terms.Shared{}
	}
	return s.config.Shared(s.quorumName())
}

func (s *fileSet) checkQuorumIsStarted() error {
	if index, port := s.quorumServer(); index >= 0 && s.serverOn(port) == nil {
		return fmt.Errorf("quorum %s lists this machine, but %s does not start its server: add Wants=ringmain-quorum@%s.service",
			s.quorumName(), production.ServersFile, port)
	}
	return nil
}

// checkMayVote returns an error if a server is in the generated quorum, which would bar it. model has its settings.
func (s *fileSet) checkMayVote(ctx context.Context, one *server, model redisconn.Client) error {
	if !s.isInQuorum(one) {
		return nil
	}
	found, err := voting.Inspect(voting.FsyncAlways, quorums.AskThrough(ctx, model))
	if err != nil {
		return fmt.Errorf("the quorum could not examine its server on port %s (%w): allow that command", one.port, err)
	}
	if problem := found.Problem(voting.FsyncAlways); problem != "" {
		return fmt.Errorf("the quorum's server on port %s could not vote, because it %s. Correct quorum.conf", one.port, problem)
	}
	return nil
}

// quorumUpdate does for this machine's server what `ringmain quorum change` does for all. So a machine that was down catches up, and
// installing the earlier folder takes the change back. A nil one does nothing.
type quorumUpdate struct {
	client        redisconn.Client // belongs to the server's update
	index         int
	before, after *fileSet
	plan          *voting.Plan
	isApplied     bool
	pause         time.Duration // for which the server casts no vote on locks
}

// planQuorumUpdate sets c.quorumUpdate if the running server needs one. Its error is a harm, which Force accepts unless it wraps
// voting.ErrCopy.
func (c *change) planQuorumUpdate(ctx context.Context) error {
	was, _ := c.before.quorumServer()
	index, port := c.after.quorumServer()
	from, to := c.before.sharedSettings(), c.after.sharedSettings()
	if was < 0 || index < 0 || from.Equal(to) {
		return nil
	}
	if is, wanted := c.before.quorum(), c.after.quorum(); index != was || len(wanted.Nodes) != len(is.Nodes) || wanted.Persistence != is.Persistence {
		return errors.New("the quorum's servers would not vote with another number, order or persistence: put these back")
	}
	running := c.updateOn(port)
	if running == nil {
		return fmt.Errorf("the quorum's server on port %s would miss the new settings, and no longer vote: start it, or name the other machines", port)
	}
	found, err := voting.Inspect(voting.FsyncAlways, quorums.AskThrough(ctx, running.client))
	switch {
	case err != nil:
		return fmt.Errorf("the quorum's server on port %s cannot be examined (%w): try again", port, err)
	case !found.Initialised(), found.Mismatch(index, to.Nodes, to.Hash, voting.FsyncAlways) == "":
		return nil
	}
	// apply.sh starts a new machine's server after all have their files, and checkMayVote has tried its settings by then.
	plan, harm := quorums.PlanChange(ctx, c.after.config, c.after.quorumName(), voting.Change{From: from, To: to}, c.before.quorum().Nodes,
		voting.ChangeOptions{StartsServers: true})
	if !plan.Accepts(found, index) {
		return fmt.Errorf("the quorum's server on port %s has neither the installed settings nor the folder's: use ringmain quorum change first", port)
	}
	c.quorumUpdate = &quorumUpdate{client: running.client, index: index, before: c.before, after: c.after, plan: plan}
	if harm != nil {
		return fmt.Errorf("the quorum's servers cannot change: %w", harm)
	}
	if c.PauseQuorum || c.Force {
		return nil
	}
	if pause := (voting.Change{From: from, To: to}).Pause(); pause > 0 {
		return fmt.Errorf("the quorum's longest max_ttl gets shorter, so no lock can be taken or extended for %v: add --pause-quorum when that suits you",
			pause.Round(time.Second))
	}
	if len(voting.Replaced(from.Addresses, to.Addresses)) > len(to.Addresses)/2 {
		return errors.New("most of the quorum's servers get other addresses, so its locks and counters pause: add --pause-quorum when that suits you")
	}
	return nil
}

// updateOn returns the update of the running server with a port, or nil.
func (c *change) updateOn(port string) *update {
	if i := slices.IndexFunc(c.updates, func(u *update) bool { return u.server.port == port }); i >= 0 {
		return c.updates[i]
	}
	return nil
}

func (u *quorumUpdate) apply(ctx context.Context) error {
	if u == nil {
		return nil
	}
	u.isApplied = true // also if only the reply is lost
	err := u.set(ctx, u.plan.Apply)
	if err == nil && (voting.Change{From: u.before.sharedSettings(), To: u.after.sharedSettings()}).AddsKeys() {
		select { // so that the new keys can be used when the installation has ended
		case <-ctx.Done():
		case <-time.After(voting.ReadingTime):
		}
	}
	return err
}

func (u *quorumUpdate) takeBack(ctx context.Context) error {
	if u == nil || !u.isApplied {
		return nil
	}
	return u.set(ctx, voting.Change{From: u.after.sharedSettings(), To: u.before.sharedSettings()}.Apply)
}

func (u *quorumUpdate) set(ctx context.Context, apply func(voting.Ask, int) (bool, time.Duration, error)) (err error) {
	if _, u.pause, err = apply(quorums.AskThrough(ctx, u.client), u.index); err != nil {
		return fmt.Errorf("the quorum's server: %w", err)
	}
	return nil
}

// result says what apply has done.
func (u *quorumUpdate) result() string {
	if u.pause == 0 {
		return "the quorum's server has the new settings"
	}
	return fmt.Sprintf("the quorum's server has the new settings, and votes on locks again in %v", u.pause.Round(time.Second))
}
