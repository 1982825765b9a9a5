// Package rpc is the protocol of calls between nodes: the envelope with its
// status code, the errors that travel, and the encoding of requests and replies.
//
// Decoders bound every count and leave their errors in the wire.Reader. Older
// releases reject trailing bytes, so a changed message needs a new transport.Kind.
//
// The package knows neither whom to call nor what a call does.
package rpc
