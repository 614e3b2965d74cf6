package remote

// AroundNotice calls count, which counts the keys of a server, and tells it whether a notice is among them. A coordinator can write
// one at any moment. So if read finds none before and one afterwards, count is called again. The result is its last argument.
func AroundNotice(read func() (notice string, err error), count func(hasNotice bool) error) (hasNotice bool, err error) {
	notice, err := read()
	if err != nil {
		return false, err
	}
	if err := count(notice != ""); err != nil || notice != "" {
		return notice != "", err
	}
	if notice, err = read(); err != nil || notice == "" {
		return false, err
	}
	return true, count(true)
}
