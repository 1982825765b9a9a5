// Package fdlimit divides the process's limit on open files, so that connections
// to the client and HTTP ports cannot take the descriptors that storage and peers
// need. A fixed reserve covers ordinary use. Storage keeps every table open and may
// outgrow it; then the client limit falls.
package fdlimit
