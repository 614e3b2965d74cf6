package proxy

import "ringmain/proxy/explain"

// AppendExplanation implements local.Describer.
func (s *Session) AppendExplanation(dst []byte, args [][]byte) []byte {
	c := s.core
	f := explain.Features{
		WithPrefix: s.withPrefix, OnlyServer: s.OnlyServer, Quorum: s.Quorum(), Replicas: c.Readers != nil, Reader: s.Reader(),
		Hedgers: &c.hedgers, Near: c.NearLoop,
	}
	return explain.Append(dst, &s.Session, f, args)
}
