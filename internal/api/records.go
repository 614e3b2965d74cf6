package api

// RecordAdvice is for a pool that is not managed, but whose servers have the record of a managed one.
const RecordAdvice = "keys may be missing, and what clients write now may be replaced by older values when the pool is managed again. " +
	"Go back to the file with which it was managed. To stop managing it, then reload instead of restarting"
