// Package paging delivers replies of any size. The leader of a shard pins one linearizable view
// of its rows, and the client's node fetches the reply from it page by page, as fast as the
// client reads.
//
// A pin lasts while the client's node renews it, however slow the client is. A node holds a limited
// number, and further reads wait, or take the place of a client that has stopped reading. A pin that is
// lost after the reply has begun cannot be replaced, so the client's connection is closed.
package paging
