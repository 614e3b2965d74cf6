package advice

// DissentHarm says what happens while proxies place keys differently on the same servers, and DissentAdvice what to do.
const (
	DissentHarm   = "a lock can have two holders, and clients can miss keys or read stale values"
	DissentAdvice = "Give all proxies the same list of servers, with the same host names or addresses, and the same hash settings and routes"
)
