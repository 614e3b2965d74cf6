package backend

import "bytes"

// A replica repeats some commands of modules that its primary has refused, and counts them as errors. If the primary dies before the pool
// has read its statistics, only the proxy can tell that these are no skipped writes.

// ModuleRefusals returns how many writing commands of modules the server has refused, on all loops, while it has had replicas.
func (f *Facts) ModuleRefusals() int64 { return f.moduleRefusals.Load() }

// callsModule reports whether the name of a request has a dot, as those of modules do, and none of Redis itself.
func callsModule(request []byte) bool {
	words := wordsOf(request)
	return bytes.IndexByte(words.next(), '.') >= 0
}
