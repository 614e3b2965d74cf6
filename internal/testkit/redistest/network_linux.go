package redistest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"

	"golang.org/x/sys/unix"
)

// openedBy reports whether one of the processes has the other end of an accepted IPv4 connection. Nobody has an end that is closed.
func openedBy(c *net.TCPConn, processes []*Server) (bool, error) {
	inode, err := inodeOf(c.RemoteAddr().(*net.TCPAddr), c.LocalAddr().(*net.TCPAddr))
	if err != nil {
		return false, fmt.Errorf("asking the kernel for the socket at %v: %w", c.RemoteAddr(), err)
	}
	if inode == 0 {
		return false, nil
	}
	for _, p := range processes {
		sockets, _ := socketsOf(p.Pid()) // a process that has ended has none
		if sockets[fmt.Sprintf("socket:[%d]", inode)] {
			return true, nil
		}
	}
	return false, nil
}

// socketQuery is a netlink message with the struct inet_diag_req_v2 of sock_diag(7). Ports and addresses are in network order.
type socketQuery struct {
	Header                          unix.NlMsghdr
	Family, Protocol, Extensions, _ uint8
	States                          uint32
	LocalPort, RemotePort           [2]byte
	Local, Remote                   [16]byte
	Interface                       uint32
	Cookie                          uint64
}

// inodeOffset is the place of idiag_inode in the reply to a socketQuery.
const inodeOffset = unix.SizeofNlMsghdr + 68

// inodeOf returns the inode of a connected socket, or 0 if it is closed. /proc/net/tcp has it too, but takes long to read, and skips
// lines while it changes.
func inodeOf(local, remote *net.TCPAddr) (uint32, error) {
	const anyState, anyCookie = 1<<32 - 1, 1<<64 - 1
	query := socketQuery{Family: unix.AF_INET, Protocol: unix.IPPROTO_TCP, States: anyState, Cookie: anyCookie}
	query.Header = unix.NlMsghdr{Len: uint32(binary.Size(query)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	binary.BigEndian.PutUint16(query.LocalPort[:], uint16(local.Port))
	binary.BigEndian.PutUint16(query.RemotePort[:], uint16(remote.Port))
	copy(query.Local[:], local.IP.To4())
	copy(query.Remote[:], remote.IP.To4())
	var request bytes.Buffer
	if err := binary.Write(&request, binary.NativeEndian, query); err != nil {
		return 0, err
	}

	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return 0, err
	}
	defer unix.Close(fd)
	if _, err := unix.Write(fd, request.Bytes()); err != nil {
		return 0, err
	}
	reply := make([]byte, 4096)
	if _, err := unix.Read(fd, reply); err != nil {
		return 0, err
	}
	if binary.NativeEndian.Uint16(reply[4:]) != unix.NLMSG_ERROR {
		return binary.NativeEndian.Uint32(reply[inodeOffset:]), nil
	}
	if errno := unix.Errno(-int32(binary.NativeEndian.Uint32(reply[unix.SizeofNlMsghdr:]))); errno != unix.ENOENT {
		return 0, errno
	}
	return 0, nil
}
