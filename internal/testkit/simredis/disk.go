package simredis

const errDiskFull = "MISCONF Errors writing to the AOF file: No space left on device"

// fullDiskInfo is the section Persistence of INFO, which the model only has while its disk is full.
const fullDiskInfo = "aof_enabled:1\r\naof_last_write_status:err\r\n"

// writeRefusal returns the error with which the server answers writes, or "".
func (s *Server) writeRefusal() string {
	switch {
	case s.DiskFull:
		return errDiskFull
	case s.primary != "":
		return errReadOnly
	}
	return ""
}
