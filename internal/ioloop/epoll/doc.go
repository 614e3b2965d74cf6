// Package epoll is the driver of ioloop for Linux. Each loop has one goroutine and one
// level-triggered epoll instance, and handles data without locks.
//
// In each iteration, the loop waits for events, handles them, and polls up to maxPolls times for
// more events without blocking, to get larger batches. Then it calls the functions that were passed
// to AtEnd, and passes the output of each connection to the kernel in one write.
package epoll
