// Package peercall makes typed calls between nodes. A service declares each of its calls once,
// as a Method, which then serves and asks with the same kind and encoding.
//
// Kinds and encodings are released formats. The package adds no bytes of its own, and never
// repeats a call: the caller knows whether that is safe, and sets the deadline.
package peercall
