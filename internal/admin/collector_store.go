package admin

import "strings"

// store reports the speed and the disks of the store, if this proxy uses one. slow is the verdict on its calls.
func (e emitter) store(opt *Options, slow bool) {
	disks, isMember := opt.slowDisks()
	if !isMember {
		return
	}
	e.gauge(descs.storeSlow, oneIf(slow || len(disks) > 0))
	for _, d := range disks {
		e.gauge(descs.slowDisk, d.Sync.Seconds(), strings.ToValidUTF8(d.Member, "?"))
	}
	for _, d := range opt.unwritableDisks() {
		e.gauge(descs.storeUnwritable, 1, strings.ToValidUTF8(d.Member, "?"))
	}
	if calls := opt.storeCalls(); calls != nil {
		e.histogram(descs.storeDuration, calls, coarse)
	}
}
