package servers

// Subscribers must not notice a planned change. So while commands wait, every loop calls Flush. When all have got their messages,
// each calls Commit or Follow with Awaited servers, and then Listen. When all listen, each calls Proceed.

// SealChannel is where the copier of a fleet tells the event loops of all proxies that it has made its last write.
const SealChannel = "__ringmain:sealed"

// Flush calls done when the loop has the messages that these servers have sent to subscribers, perhaps before it returns.
func (s *Set) Flush(numbers []int32, done func()) { s.observer.Flush(numbers, done) }

// Listen calls done when the loop gets the messages of the awaited servers, perhaps before it returns.
func (s *Set) Listen(awaited []int32, done func()) { s.observer.Listen(awaited, done) }

// EndListen ends the wait of Listen for these servers, as its timeout would.
func (s *Set) EndListen(awaited []int32) { s.observer.EndListen(awaited) }

// await makes the commands for these servers wait until Proceed.
func (s *Set) await(awaited []int32) {
	for _, server := range awaited {
		s.servers[server].Pause()
	}
}

// Proceed lets the commands for the awaited servers continue.
func (s *Set) Proceed(awaited []int32) {
	for _, server := range awaited {
		s.servers[server].Resume()
	}
}
