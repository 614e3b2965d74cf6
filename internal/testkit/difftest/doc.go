// Package difftest sends the same requests to two servers and compares their replies. It has its own parser, so that
// an error in Ringmain's parser cannot hide a difference.
package difftest
