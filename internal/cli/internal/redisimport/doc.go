// Package redisimport copies the keys of a running Redis or Redis Cluster with
// ordinary commands.
//
// The source is only read. The unit of retry is a whole key, because a push
// whose outcome is unknown cannot be sent again. A collection that cannot be
// finished is deleted from the destination. No error contains a password.
package redisimport
