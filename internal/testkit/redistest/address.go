package redistest

import "strconv"

// UnusedAddress is FreeAddress for programs that are not tests.
func UnusedAddress() (string, error) {
	port, err := freePort()
	if err != nil {
		return "", err
	}
	return "127.0.0.1:" + strconv.Itoa(port), nil
}
