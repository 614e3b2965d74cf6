package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/fairness"
	"ringmain/proxy/local"
	"ringmain/proxy/multi"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

var (
	execID  = command.ByName([]byte("exec")).ID()
	resetID = command.ByName([]byte("reset")).ID()
)

// The methods for the interfaces of package multi.

func (h *host) Transaction() *multi.Transaction { return h.tx }

func (h *host) SetTransaction(tx *multi.Transaction) {
	h.core.queuedBytes += tx.Bytes() - h.tx.Bytes()
	h.tx = tx
}

func (h *host) CountQueued(n int) {
	h.core.queuedBytes += n
	if h.tx.Size >= fairness.LongRequest {
		h.WatchMemory()
	}
	h.core.memory.Grew(n)
}

func (h *host) Checker() scripts.Checker        { return h.session().checker() }
func (h *host) Quorum() quorumkeys.Client       { return h.session().quorum() }
func (h *host) Limits() *resp.Limits            { return &h.core.Limits.Request }
func (h *host) CurrentEdit() session.Edit       { return h.session().bound(h.currentEdit) }
func (h *host) ServerSettings() *local.Settings { return h.core.settings.Current }
func (h *host) AnyPlace() router.Place          { return h.session().anyPlace() }
func (h *host) InOrder(p router.Place) bool     { return h.session().inOrder(p) }

func (h *host) SampleKey(seq uint64, cmd *command.Command, request []byte, commands int) {
	h.replies.at(seq).key = h.core.hotKeys.ChooseQueued(cmd, request, commands)
}

func (h *host) AppendLocal(dst []byte, tx *multi.Transaction, q *multi.Queued) []byte {
	s := h.session()
	if q.Cmd.Policy != command.Local { // UNWATCH
		return append(dst, session.ReplyOK...)
	}
	call := &local.Call{Command: q.Cmd, Args: q.Args, Client: &s.client, Session: s.host(), Settings: tx.Settings}
	s.core.Local.Answer(call)
	s.endsTurn = s.endsTurn || call.Slow
	if call.SettingsChanged {
		s.core.runOnAll((*Core).watchIdle)
	}
	return append(dst, call.Out...)
}
