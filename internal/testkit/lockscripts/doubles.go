// Package lockscripts provides tests with the scripts of lock libraries, whose texts the project does not contain: originals from the
// installed libraries, and doubles of our own for all that a quorum supports.
package lockscripts

// Double is a script of our own that does the same on a single Redis as a library's. Ringmain does not recognise it.
type Double struct {
	// Name is that of the entry in known.txt, and Digest the SHA-1 of one of its scripts.
	Name, Digest string
	Text         string
}

// prelude has the vocabulary of the doubles. Each function concerns all KEYS.
const prelude = `
local yes = redis.status_reply('OK')
local no = redis.error_reply('ERROR')
local function count(test)
  local n = 0
  for at = 1, #KEYS do n = n + (test(KEYS[at], redis.call('GET', KEYS[at])) and 1 or 0) end
  return n
end
local function all(test) return count(test) == #KEYS end
local function mine(token) return all(function(_, holder) return holder == token end) end
local function free() return mine(false) end
local function begins(token, n) return all(function(_, holder) return holder and holder:sub(1, n) == token:sub(1, n) end) end
local function drop(token) return count(function(key, holder) return holder == token and redis.call('DEL', key) end) end
local function give(token, ms) return count(function(key) return redis.call('PSETEX', key, ms, token) end) end
local function renew(token, ms) return mine(token) and give(token, ms) end
local function take(token, ms) return free() and give(token, ms) end
local function retake(token, ms) return take(token, ms) or renew(token, ms) end
local function left()
  local least = math.huge
  count(function(key) least = math.min(least, redis.call('PTTL', key)) end)
  return least
end
local function till(ms) return ms - redis.call('TIME')[1] * 1000 end
local function holder() return redis.call('GET', KEYS[1]) end
local a, b, c = unpack(ARGV)
`

// Doubles returns a double for each kind of script that a quorum supports. Those that select a database only work in the client's own.
func Doubles() []Double {
	all := []Double{
		{"release", "647c65a442733a1aa440f99908d249d13b4d6c4a", "drop(a)"},
		{"release/redis-py", "c3f8721cbb97f72bc19e972846bd7aaf91901658", "drop(a)"},
		{"release/flat", "2e47b373b4dbd63ee966d2eb9fe24ed6a138ad4e", "drop(a)"},
		{"release/redsync", "e950836ed1e694540c503ef9972b8de518044d3b", "free() and -1 or drop(a)"},
		{"release/aioredlock", "0e084295a6567dabd5b7d5b4c99018cff95fceff", "free() and yes or mine(a) and drop(a) or no"},
		{"release/spring", "f0f9038aa2b6d6c3436c72d147573ea2a58f0ef2", "mine(a) and drop(a)"},
		{"release/node-redlock", "e4612211c9f8f51c257e26e056b0a654b3187242", "drop(a)"},
		{"release/sesamecare", "df51f6837dcfe303d334e6abea9aeae192bab216", "drop(b)"},
		{"release/bsm", "9470c810040e272ee6c579d8d4331aaf6332a7b1", "mine(a) and drop(a) and yes"},

		{"extend", "d75bb8b5bd13532ddedd17762e772346e39b321e", "renew(a, b) or 0"},
		{"extend/flat", "e95849a1757fe494b3c802dc09b717d0c074eb21", "renew(a, b) or 0"},
		{"extend/redis-py", "1cac51482acf5858da00f6d685d68f886cd6b6b2", "renew(a, b) or 0"},
		{"extend/redis-py-add", "a4e8783852e6b949f9ef3a97212805108459a890", "renew(a, c == '0' and b + left() or b) or 0"},
		{"extend/redbeat", "411b7c153e0ab3ba59d6d1e36cc7858ebd76f2c5", "renew(a, b) or 0"},
		{"extend/rslock", "17a49af0c4b1a9034503fa84f3570f5ca76c4cbf", "renew(a, b) or 0"},
		{"extend/spring", "879e0f7b8d83c3266d4e996627438c05dbda0b89", "renew(a, b)"},
		{"extend/laravel", "d5f94f1848f0c54fff99d99dbc4d54184a157c02", "renew(a, b * 1000) or 0"},
		{"extend/python-redis-lock", "fed16109024d968d9496e4140fe1355bac05ebff", "renew(b, a * 1000) and 0 or 1"},
		{"extend/rueidis", "852ba6ec6104340ced36643283c856d4698569e4", "renew(a, till(b)) or 0"},
		{"extend/node-redlock", "aed6f382e410db8ba7926d4e5e9aab410bf2a78a", "renew(a, b) or 0"},
		{"extend/sesamecare", "820e9778d2b6733e9ed771e4be90ae73a95a6f3b", "renew(b, c) or 0"},
		{"extend/redis-semaphore", "594683e49a64ebaf975caf5f8079a1d097c438f1", "renew(a, b) or 0"},
		{"extend/bsm", "5a22d7e8431313862816d4416b5e46dd70fc340d", "renew(a, b) and yes"},

		{"acquire/node-redlock", "96da70f7716f27d278a5218544df37fd8b0a5e4c", "take(a, b) or 0"},
		{"acquire/sesamecare", "1b77b94aa78451d55dfa97e18819bfbfc596cb5b", "take(b, c) or 0"},
		{"acquire/laravel", "a08c9c69b7c07ae2485190873b90d128a23e502d", "take(a, b * 1000) and yes"},
		{"acquire/rueidis", "fa3d1aaa7e4145457755016a3d5daf72fa7a11bf", "take(a, b) and yes"},
		{"acquire/rueidis-at", "3875d208d9e377969d2022550302cc83ad17b584", "take(a, till(b)) and yes"},

		{"take/bsm", "eb0c00d98f6f33b4262419a509002884540f30be", "(free() or begins(a, b)) and give(a, c) and yes"},
		{"take/bsm-0.9", "80a1b5f2cfccec3b7119ba7721d2127682b691a7", "(free() or begins(a, b)) and give(a, c) and yes"},
		{"take/spring", "175897a4e379e99e79a54937be09226f76cdcfe5", "retake(a, b)"},
		{"take/redlock-rb", "ceb2b2062e40c51a2b3963fd078bc71f11bdc65c", "(c == 'yes' and take(a, b) or renew(a, b)) and yes"},
		{"take/aioredlock", "aecadef15d24ccd9360d8641cdec8e0337a0d343", "retake(a, b) and yes or no"},
		{"take/go-zero", "dbecad63894903ddf755d05d73a3eb7432ef75c0", "renew(a, b) and 'OK' or take(a, b) and yes"},
		{"take/redsync", "b6b55c439e02c6f52ffb8be7ec8c0d0ac816ea79", "retake(a, b) or 0"},
		{"take/redlock.net", "9f614a785a5f9ae8c6396c6b4bf94d2087342603", "retake(a, b) or -1"},

		{"query/bsm", "66e1084c2d842a7e8c271925aae90219fac4e129", "mine(a) and left()"},
		{"query/bsm-0.9", "6484da7d58920897fdc22b7f9afd1a3d47524ea8", "mine(a) and left() or -3"},
		{"query/pottery", "f5f7bd3a3aa4a63c507c1155c5ea1219b350d992", "mine(a) and left() or 0"},
		{"query/aioredlock", "2239e3d89e276c90ec523515c30bcf0071823c7e", "mine(a) and math.floor(left() / 1000 + 0.5) or no"},
		{"query/redlock-rb", "78d2ca48a6dc9ef6892059792a3a0c5237733d64", "{holder(), left()}"},
		{"query/redlock-universal", "994908155dadb1bed08a5af6dee7fedf956c4826", "holder() and {holder(), left()}"},
	}
	for i := range all {
		all[i].Text = prelude + "return " + all[i].Text
	}
	return all
}
