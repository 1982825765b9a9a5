package redis

import "testing"

func TestCommandStats(t *testing.T) {
	k := dial(t, serve(t, newFake(), nil))
	k.send("SET a x\r\nSET b 1\r\nINCR a\r\nINCR b\r\nINCR\r\nSET c 1\r\nSLOWLOG GET x\r\nNOSUCH\r\n")
	for range 8 {
		k.next()
	}
	const usec = `,usec=\d+,usec_per_call=\d+\.\d\d,`
	k.matches("INFO commandstats", `# Commandstats\r\n`+
		`cmdstat_incr:calls=2`+usec+`rejected_calls=1,failed_calls=1\r\n`+
		`cmdstat_set:calls=3`+usec+`rejected_calls=0,failed_calls=0\r\n`+
		`cmdstat_slowlog\|get:calls=1`+usec+`rejected_calls=0,failed_calls=1\r\n$`)
}

func TestSlowLogShowsCommandsButNoPasswords(t *testing.T) {
	k := dial(t, serve(t, newFake(), nil))
	k.matches("CLIENT SETNAME me", "OK")
	k.matches("CONFIG SET slowlog-log-slower-than 0", "OK")
	for line, logged := range map[string]string{
		"SET k v":                       `SET k v`,
		"AUTH secret":                   `AUTH \(redacted\)`,
		"HELLO 2 AUTH default secret":   `HELLO( \(redacted\)){4}`,
		"CONFIG SET requirepass secret": `CONFIG SET requirepass \(redacted\)`,
	} {
		k.send(line + "\r\n")
		k.next()
		k.matches("SLOWLOG GET 1", `\[\[:\d+ :\d{10} :\d+ \[`+logged+`] `+k.LocalAddr().String()+` me]]$`)
	}
}
