package admin

import (
	"strings"

	"ringmain/internal/admin/findings"
)

func (o *Options) certificates() []findings.Certificate {
	if o.Certificates == nil {
		return nil
	}
	return o.Certificates()
}

func (e emitter) certificates(list []findings.Certificate) {
	for _, c := range list {
		server := strings.ToValidUTF8(c.Server, "?")
		e.gauge(descs.certificateEnd, float64(c.End.Unix()), c.Setting, server)
		e.gauge(descs.certificateUrgency, float64(c.Urgency), c.Setting, server)
	}
}
