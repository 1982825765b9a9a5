package acl

import (
	"fmt"

	"shardkv/internal/kv"
)

// Reason says what a user was denied, in the words of ACL LOG.
type Reason string

// The reasons.
const (
	ReasonAuth    Reason = "auth"
	ReasonCommand Reason = "command"
	ReasonKey     Reason = "key"
	ReasonChannel Reason = "channel"
)

const (
	textKey     = "No permissions to access a key"
	textChannel = "No permissions to access a channel"

	maxObject = 1024 // bytes of a key or channel that a Denial keeps
)

// Denial is the error for what a user may not do.
type Denial struct {
	User   string
	Reason Reason
	Object string // the command, key or channel
	Text   string // of the Redis error, without its code
}

func (d *Denial) Error() string { return "NOPERM " + d.Text }

// Explain returns the answer of ACL DRYRUN, which unlike the error names the key or channel.
func (d *Denial) Explain() string {
	if d.Reason == ReasonCommand {
		return d.Text
	}
	return fmt.Sprintf("User %s has no permissions to access the '%s' %s", d.User, d.Object, d.Reason)
}

func (u *User) denial(reason Reason, object []byte, text string) error {
	return &Denial{u.Name, reason, string(object[:min(len(object), maxObject)]), text}
}

// Deny returns the Denial of a command.
func (u *User) Deny(command string) error {
	return &Denial{u.Name, ReasonCommand, command, kv.OneLine(fmt.Sprintf("User %s has no permissions to run the '%s' command", u.Name, command))}
}

// DenyChannel returns the Denial of a channel or a pattern.
func (u *User) DenyChannel(channel []byte) error {
	return u.denial(ReasonChannel, channel, textChannel)
}
