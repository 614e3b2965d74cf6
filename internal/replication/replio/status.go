package replio

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"ringmain/internal/hostname"
	"ringmain/internal/remote"
	"ringmain/internal/replication/replset"
	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// This file reads what a server says about its role, its data and its past.

// failed returns the status of a server that has not told its own.
func failed(address string, err error) replset.Status {
	life := lifeIn(err)
	return replset.Status{Address: address, Err: err, Refuses: remote.IsReplyError(err), Life: life, IsSilent: life == "" && remote.IsSilence(err)}
}

// signsOfLife has the kinds of a server's errors, which the error of a call quotes. It also does for a handshake that has failed.
var signsOfLife = []struct {
	kind servererr.Kind
	code state.Code
}{
	{servererr.Loading, state.Loading},
	{servererr.Busy, state.BusyWithScript},
	{servererr.NeedsPassword, state.NeedsPassword},
	{servererr.WrongPassword, state.WrongPassword},
	{servererr.TooManyClients, state.TooManyClients},
}

// lifeIn returns Status.Life for the error of a call.
func lifeIn(err error) state.Code {
	for _, sign := range signsOfLife {
		if servererr.Quotes(err, sign.kind) {
			return sign.code
		}
	}
	if errors.Is(err, remote.ErrHandshakeRefused) {
		return state.AnswersWithError
	}
	if hidden, ok := errors.AsType[hiddenCause](err); ok && hidden.Cause() != nil && remote.IsTLSFailure(hidden.Cause().Error()) {
		return state.TLSFails
	}
	return ""
}

// hiddenCause is an error whose text leaves its cause out, because clients must not see details of certificates.
type hiddenCause interface {
	error
	Cause() error
}

// poll asks a server for all of its status that one command tells.
func poll(ask remote.Asker, address string) replset.Status { return pollWith(ask, address, false) }

// pollWith is poll, and can also set Status.Failures.
func pollWith(ask remote.Asker, address string, failures bool) replset.Status {
	text, err := ask.Text(pollQuestion(failures)...)
	if err != nil {
		return failed(address, err)
	}
	info := serverinfo.Info(text)
	s := replset.Status{
		Address:        address,
		RunID:          info.RunID(),
		IsReplica:      info.IsReplica(),
		Linked:         info.Text("master_link_status") == "up",
		Syncing:        info.Number("master_sync_in_progress") == 1,
		Loading:        info.Number("loading")+info.Number("async_loading") > 0,
		NeverLinked:    info.Text("master_link_down_since_seconds") == "-1",
		Followers:      countFollowers(info),
		FullCopies:     info.Number("sync_full"),
		ReplID:         info.Text("master_replid"),
		PreviousReplID: info.Text("master_replid2"),
		Offset:         info.Number("master_repl_offset"),
		ForkedAt:       info.Number("second_repl_offset") - 1, // negative if it has left none
		BacklogFrom:    info.Number("repl_backlog_first_byte_offset"),
		BacklogSize:    info.Number("repl_backlog_size"),
		Copied:         info.Copied(),
		Saves:          traits.SavesOf(info),
		ErrorReplies:   info.Count("total_error_replies"),
		Counters: state.Counters{
			Errors: info.Number("unexpected_error_replies"), Evicted: info.Number("evicted_keys"), Commands: info.Number("total_commands_processed"),
		},
	}
	if s.RunID == "" || s.ReplID == "" {
		return failed(address, fmt.Errorf("INFO: %w", remote.ReplyError("the server does not tell its run_id and master_replid")))
	}
	if failures {
		s.Failures = failuresIn(info)
	}
	for _, replica := range info.Replicas() {
		if replica.IsTool() {
			s.Tools++
		} else if !replica.Online || replica.Offset == 0 { // it confirms no offset before it has loaded its copy
			s.Receivers++
			switch replica.State {
			case "online", "send_bulk":
			case "send_bulk_and_stream":
				s.Streaming++
			default:
				s.Saving++
			}
		}
	}
	if s.IsReplica {
		s.Offset = info.Number("slave_repl_offset")
		s.ReadOffset = max(s.Offset, info.Number("slave_read_repl_offset"))
		s.Received, s.Buffered = info.Number("total_net_repl_input_bytes"), info.Number("replica_full_sync_buffer_size")
		s.MayAwaitDisk = s.Syncing && traits.Traits{Release: info.Release()}.ReceivesCopyInBackground()
		s.Upstream = net.JoinHostPort(info.Text("master_host"), info.Text("master_port"))
		ips, _ := hostname.System.Known(s.Upstream)
		s.FollowsName = len(ips) > 0
	}
	return s
}

// pollQuestion returns the command of pollWith.
func pollQuestion(failures bool) []string {
	question := []string{"INFO", "server", "replication", "stats", "persistence"}
	if failures {
		question = append(question, "commandstats")
	}
	return question
}

// maxAckAge is how long ago a replica whose link works can have confirmed its offset, in whole seconds. It does so once a second.
const maxAckAge = 2

// countFollowers returns Status.Followers. A primary lists a replica whose link is silent until its repl-timeout.
func countFollowers(info serverinfo.Info) (n int) {
	for _, replica := range info.Replicas() {
		if replica.Lag <= maxAckAge && !replica.IsTool() {
			n++
		}
	}
	return n
}

// inspect asks a server for its whole status, except whether it announces its stop.
func inspect(ask remote.Asker, address string) replset.Status {
	s := pollWith(ask, address, true)
	if s.Err != nil {
		return s
	}
	if err := readData(ask, &s); err != nil {
		return failed(address, err)
	}
	err := ask.Do("PING")
	if refusal, isReply := errors.AsType[remote.ReplyError](err); isReply {
		s.CannotSave = servererr.KindOf(refusal) == servererr.CannotSave
	} else if err != nil {
		return failed(address, err)
	}
	if again := poll(ask, address); again.RunID != s.RunID {
		return failed(address, cmp.Or(again.Err, replset.ErrRestarted))
	}
	return s
}

// inspectAfter asks a server for its whole status if a first step succeeds.
func (s *Servers) inspectAfter(ctx context.Context, address string, first func() error) replset.Status {
	if err := first(); err != nil {
		return failed(address, err)
	}
	ask := s.ahead(ctx, address, inspectQuestions())
	return s.withStop(ask, inspect(ask, address))
}

// withStop completes a status with whether its server announces its stop.
func (s *Servers) withStop(ask remote.Asker, found replset.Status) replset.Status {
	if found.Err == nil {
		value := s.announcement(ask)
		found.AnnouncesStop, found.Yields = value == state.StopValue, value == state.YieldValue
	}
	return found
}

// announcement returns the server's state.StopSetting, or "" if the pool does not heed it.
func (s *Servers) announcement(ask remote.Asker) string {
	if !s.HeedsStops() {
		return ""
	}
	value, _ := ask.Setting(state.StopSetting) // after an error, the next poll asks again
	return value
}

// readData sets the fields Marker, Keys, Writes and Counters.Reset.
func readData(ask remote.Asker, s *replset.Status) error {
	text, err := ask.Text("GET", state.MarkerKey)
	if err != nil {
		return err
	}
	countingKeys, err := ask.Integer(append([]string{"EXISTS"}, state.CountingKeys...)...) // first, so that no client's key counts as one
	if err != nil {
		return err
	}
	if countingKeys > 0 {
		if s.Writes, err = readCounter(ask); err != nil {
			return err
		}
	}
	var info string
	hasNotice, err := remote.AroundNotice(func() (string, error) { return ask.Text("GET", state.NoticeKey) }, func(bool) (err error) {
		info, err = ask.Text("INFO", "keyspace", "commandstats")
		return err
	})
	if err != nil {
		return err
	}
	s.Counters.Reset = resetIn(serverinfo.Info(info))
	s.Keys = serverinfo.Info(info).AllKeys() - countingKeys
	if m, ok := state.ParseMarker(text); ok {
		s.Keys--
		if !m.Retired {
			s.Marker = &m
		}
	}
	if hasNotice {
		s.Keys--
	}
	s.Keys = max(0, s.Keys)
	return nil
}

// resetIn returns a name for the latest CONFIG RESETSTAT, by its duration in the section commandstats.
func resetIn(info serverinfo.Info) string {
	return state.ShortHash(info.Text("cmdstat_config|resetstat"))
}

// pastQuestion returns the first command of readPast.
func pastQuestion() []string {
	return []string{"INFO", "server", "replication", "stats", "commandstats"}
}

func readPast(ask remote.Asker) (replset.Past, error) {
	text, err := ask.Text(pastQuestion()...)
	if err != nil {
		return replset.Past{}, err
	}
	info := serverinfo.Info(text)
	p := replset.Past{
		RunID: info.RunID(), File: info.Text("config_file"), IsReplica: info.IsReplica(),
		Orders:   info.Calls("replicaof") + info.Calls("slaveof") + info.Calls("failover"),
		Rewrites: info.Calls("config|rewrite"), ACLSaves: info.Calls("acl|save"), WasReset: info.Calls("config|resetstat") > 0,
		Reset: resetIn(info),
	}
	p.HasReplicated = p.IsReplica || info.Number("total_net_repl_input_bytes") > 0
	if p.File != "" && p.HasReplicated {
		var user string
		user, err = ask.Setting("masteruser")
		p.Attached = strings.HasPrefix(user, replicaUser)
	}
	return p, err
}

// FindSavedRole returns the saved role of the server at an address, by its statistics and the record in its marker. isNew is set unless that
// marker lists it. It changes nothing.
func FindSavedRole(ask remote.Asker, address string) (role state.SavedRole, isNew bool, _ error) {
	found := inspect(ask, address)
	if found.Err != nil {
		return state.NoSavedRole, false, found.Err
	}
	p, err := readPast(ask)
	if err != nil {
		return state.NoSavedRole, false, err
	}
	return p.SavedRole(&found), found.Marker == nil || !found.Marker.Node().Has(address), nil
}

// UnrelatedData returns a condition if a server has keys that a full copy from a primary must not replace, whatever node they form. It
// returns an error if either does not answer, and changes nothing.
func UnrelatedData(replica, primary remote.Asker) (state.Condition, error) {
	found, source := inspect(replica, ""), poll(primary, "")
	if err := cmp.Or(found.Err, source.Err); err != nil {
		return state.Condition{}, err
	}
	return found.UnrelatedTo(&source), nil
}
