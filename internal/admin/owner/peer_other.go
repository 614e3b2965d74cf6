//go:build !linux && !darwin

package owner

import "errors"

// prefix is empty because there is no socket on this system.
const prefix = ""

func peerOf(int) (peer, error) { return peer{}, errors.ErrUnsupported }
