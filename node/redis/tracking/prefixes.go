package tracking

// prefixIndex finds the broadcast clients of a key.
type prefixIndex struct {
	clients map[string]map[*Client]bool
	lengths map[int]int // how many prefixes have each
}

func (x *prefixIndex) add(prefix string, c *Client) {
	if x.clients == nil {
		x.clients, x.lengths = map[string]map[*Client]bool{}, map[int]int{}
	}
	if x.clients[prefix] == nil {
		x.clients[prefix] = map[*Client]bool{}
		x.lengths[len(prefix)]++
	}
	x.clients[prefix][c] = true
}

func (x *prefixIndex) remove(prefix string, c *Client) {
	if delete(x.clients[prefix], c); len(x.clients[prefix]) > 0 {
		return
	}
	delete(x.clients, prefix)
	if x.lengths[len(prefix)]--; x.lengths[len(prefix)] == 0 {
		delete(x.lengths, len(prefix))
	}
}

// each calls f once for each client with a prefix of the key, since a client's do not overlap.
func (x *prefixIndex) each(key []byte, f func(*Client)) {
	for n := range x.lengths {
		if n <= len(key) {
			for c := range x.clients[string(key[:n])] {
				f(c)
			}
		}
	}
}
