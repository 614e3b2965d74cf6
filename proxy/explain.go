package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/explain"
	"ringmain/proxy/tenant"
)

// AppendExplanation implements local.Describer.
func (h *host) AppendExplanation(dst []byte, args [][]byte) []byte {
	c := h.core
	f := explain.Features{Quorums: c.QuorumKeys != nil, Replicas: c.Readers != nil, Reader: h.session().reader(), Hedgers: &c.hedgers, Near: c.near}
	return explain.Append(dst, h, f, args)
}

// WithPrefix implements explain.Session.
func (h *host) WithPrefix(cmd *command.Command, args [][]byte) ([][]byte, tenant.Kind, string) {
	return h.session().withPrefix(cmd, args)
}
