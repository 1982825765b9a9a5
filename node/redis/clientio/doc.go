// Package clientio is the transport of the client port: sockets, TLS, the backlog of
// unread replies, and the memory that connections hold.
//
// Invariants: nothing that a client announces takes memory before its bytes are there;
// large replies are made as their client reads them; a client may read as late as it likes
// while there is memory for its replies; all connections together stay within the budget; an
// idle connection holds no buffer.
//
// It must not know what a command means.
package clientio
