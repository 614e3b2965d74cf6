package driver

import (
	"net"
	"time"
)

// ServerKeepAlive is the TCP keep-alive of dialled connections.
var ServerKeepAlive = net.KeepAliveConfig{Enable: true, Idle: 30 * time.Second, Interval: 10 * time.Second, Count: 3}

const (
	// clientPatience is how long a client may answer no probe. It does not shrink with the period, so that frequent probes do not make
	// a short outage cost idle clients their connections.
	clientPatience = 10 * time.Minute
	// minProbeInterval keeps the number of probes below Linux's limit of 127.
	minProbeInterval = 5 * time.Second
)

// ClientKeepAlive returns the TCP keep-alive of a client that is probed whenever it has been silent for period, rounded down to whole
// seconds. Its connection fails after clientPatience without an answer, or twice the period if that is longer. A period of 0 means no probes.
func ClientKeepAlive(period time.Duration) net.KeepAliveConfig {
	if period <= 0 {
		return net.KeepAliveConfig{}
	}
	idle := max(minProbeInterval, period.Truncate(time.Second))
	interval := max(minProbeInterval, (idle / 3).Truncate(time.Second))
	return net.KeepAliveConfig{Enable: true, Idle: idle, Interval: interval, Count: max(3, int((clientPatience-idle)/interval))}
}
