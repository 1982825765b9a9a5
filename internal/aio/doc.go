// Package aio is Linux's asynchronous I/O, as far as writes go: io_submit(2) and its kin.
// Elsewhere it is empty. Unlike io_uring, the usual containers allow it.
//
// It must not know what is written, nor how its user waits.
package aio
