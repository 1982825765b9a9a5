// Package transport is the one TCP port between nodes: raft streams per group
// replica, and node-to-node calls by registered kind.
//
// Every connection begins with a preface: magic, version, who dials (cluster id
// and name, shard count, placement, node id), whom it means to reach, and what
// the stream is for. The acceptor answers with its own identity and yes, or with
// a reason. So a node of another cluster, or an address that now belongs to
// somebody else, is a clear error on both sides and never a silent merge.
// A raft stream then belongs to the Streams of that (group, epoch, server).
//
// Mutual TLS, if it is on, comes before the preface (tls.go). Each end checks that the
// certificate bears the name of the other's node id before it acts on anything else.
//
// A node calls another one in three ways, each on a connection of its own so that
// none waits behind another:
//
//   - Ask, for small messages that are sent often: clients' commands, reads,
//     reports. It is the cheapest.
//   - Call, for control messages that are rare and whose answer may be long, such
//     as the registry or the history of configs.
//   - Bulk, for an answer in many large pieces: the rows of shards that move, and the
//     pages of a backup.
//
// Ask and Call reach the same handlers (Handle, HandleQuick), Bulk has its own (HandleBulk).
//
// Call and Bulk are gRPC. Ask avoids its goroutines, which cost CPU on both sides: it is a
// message with a length in front and a number by which its answer finds it (frames.go).
// Messages that wait together are sent together (outbox.go).
//
// Invariants:
//   - an attempt is delivered to the handler at most once, and an Ask not after its expiry (expiry.go);
//   - ErrNotSent means the handler did not and will not run; every other failure
//     leaves it open and is ErrBroken;
//   - no kind is sent below its cluster version (kinds.go);
//   - every buffer, queue and wait has a limit (limits.go);
//   - after Close none of its goroutines run.
//
// It lists the kinds of messages (kinds.go) but carries bytes: whoever owns a message encodes it.
// It knows neither raft nor gossip: Resolve tells it where a node is. If that is a
// host name and the name service fails, it dials the address that last worked (names.go).
package transport
