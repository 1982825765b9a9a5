// Package certs issues, loads and verifies the certificates of nodes.
//
// A certificate belongs to the node whose name is its common name or, if it has
// none, one of its DNS names. Nodes check that name and not the address, which may
// change. Clients check the host names and addresses, as for any TLS server.
//
// It knows neither the configuration file nor the ports.
package certs
