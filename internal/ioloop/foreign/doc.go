// Package foreign is the driver of ioloop for systems other than Linux. Every connection is a
// net.Conn, with or without TLS, and has two goroutines, a reader and a writer.
//
// The reader passes each buffer of input to the loop, and waits until the loop releases it. The writer gets up to maxJob
// chunks of output at a time, and notifies the loop when they are written. So there are at most two pending messages to
// the loop for each connection: one from the reader, and one from the writer. Because their number is limited, the loop
// accepts all of them, even if the queue of Post is full.
package foreign
