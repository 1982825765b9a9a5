package redis

// There are no transactions, but clients send MULTI together with the commands
// behind it, and those must not be executed. So MULTI opens a transaction in which
// every command is refused and EXEC aborts, as after a queuing error in Redis.
//
// MULTI itself succeeds. A client that saw it fail would send neither EXEC nor
// DISCARD, and would return to its pool a connection that refuses everything.

const (
	noTransactions = "transactions are not supported: send the commands without MULTI"
	textInMulti    = "ERR not executed: " + noTransactions
)

func (c *conn) multi([][]byte) {
	c.inMulti = true
	c.writer.Status("OK")
}

func (c *conn) exec([][]byte) {
	if c.endMulti("EXEC") {
		c.refuse("EXECABORT Transaction discarded because of: " + noTransactions)
	}
}

func (c *conn) discard([][]byte) {
	if c.endMulti("DISCARD") {
		c.writer.Status("OK")
	}
}

// endMulti ends the transaction, or refuses the named command if there is none.
func (c *conn) endMulti(name string) bool {
	if !c.inMulti {
		c.refuse("ERR " + name + " without MULTI")
		return false
	}
	c.inMulti = false
	return true
}
