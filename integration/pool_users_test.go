package integration

import "testing"

func TestEachPoolHasItsOwnPassword(t *testing.T) {
	r := startFrom(t, `
loops: 2
pools: {a: {embedded: 1}, b: {embedded: 1}, open: {embedded: 1}}
listeners:
  - {address: '127.0.0.1:0', pool: a}
  - {address: '127.0.0.1:0', pool: b}
  - {address: '127.0.0.1:0', pool: open}
users:
  - {name: default, password: one, access: write, pool: a}
  - {name: default, password: two, access: admin, pool: b}
`)
	addresses := r.addrs
	const ok, noAuth, wrong = "+OK\r\n", "-NOAUTH Authentication required.\r\n", "-WRONGPASS invalid username-password pair or user is disabled.\r\n"
	for i, password := range []string{"one", "two"} {
		w := dial(t, addresses[i])
		expect(t, "SET before AUTH", w.do("SET", "k", "v"), noAuth)
		expect(t, "AUTH with the other pool's password", w.do("AUTH", []string{"two", "one"}[i]), wrong)
		expect(t, "AUTH", w.do("AUTH", password), ok)
		expect(t, "SET", w.do("SET", "k", "v"), ok)
		expect(t, "RESET", w.do("RESET"), "+RESET\r\n")
		expect(t, "GET after RESET", w.do("GET", "k"), noAuth)
	}
	w := dial(t, addresses[2])
	expect(t, "SET without a login", w.do("SET", "k", "v"), ok)
	expect(t, "MONITOR without a login", w.do("MONITOR"), "-NOPERM this user has no permissions to run the 'monitor' command: "+
		"this listener has no accounts, and others have: add one for it to users\r\n")
}
