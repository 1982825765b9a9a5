// Package feed has the pure parts of feeds: streams that the cluster fills with the keyspace events of
// matching keys. A reader gets each event once, in order for its key, or a later reset.
//
// It knows the setting, the records and the marks, but no rows. DESIGN.md follows an event to its stream.
package feed
