package kv

// Room is how many bytes a read may scan or build, so that its caller can set memory
// aside before a large one runs. The read is tried again with the Next room. The zero
// Room sets no limit, and writes ignore theirs.
type Room int32

// The rooms, ascending.
const (
	SmallRoom  Room = 256 << 10 // needs no memory set aside
	MediumRoom Room = 2 << 20   // holds any one row
	FullRoom   Room = 40 << 20  // holds any reply within MaxReply, and does not limit the scan
)

// itemMemory is the size of a Reply, with the rounding of its text's allocation. It decides which
// reads fit a wide batch, so it is part of the log's format from cluster version 4 on.
const itemMemory = 72

const textNoRoom = "TRYAGAIN the read needs more room"

// Next returns the room for a read that r was too small for.
func (r Room) Next() Room {
	if r < MediumRoom {
		return MediumRoom
	}
	return FullRoom
}

// RoomFor returns the room to set aside for a reply of a known footprint.
func RoomFor(bytes int) Room {
	if bytes <= int(MediumRoom) {
		return MediumRoom
	}
	return FullRoom
}

// scanReserve is the least that is set aside for a large read of a collection. Such reads take
// the processor for long, so few may run at once, or none would finish in time.
const scanReserve = 16 << 20

// Reserve returns the bytes to set aside for a read of a collection in room r.
func (r Room) Reserve() int {
	if r <= SmallRoom {
		return 0
	}
	return max(int(r), scanReserve)
}

func (r Room) limits() bool { return r > 0 && r < FullRoom }

// Exceeds says whether p is the outcome of a read that needs more room than r.
func (p Reply) Exceeds(r Room) bool {
	return r.limits() && (p.Kind == Error && string(p.Data) == textNoRoom || p.Footprint() > int(r))
}

// Footprint returns about how many bytes of memory p takes.
func (p Reply) Footprint() int {
	n := itemMemory + len(p.Data)
	for i := range p.Items {
		n += p.Items[i].Footprint()
	}
	return n
}

// Expect ends a read at once if so many items cannot fit its room.
func (s *Stage) Expect(items int64) {
	if s.allowed.limits() && !s.logged && items > int64(s.allowed)/itemMemory {
		s.Fail(textNoRoom)
	}
}

// checkRoom ends a read as soon as it has passed its room.
func (s *Stage) checkRoom() {
	if s.allowed.limits() && !s.logged && max(s.held+s.items*(itemMemory-ReplyOverhead), s.scanned) > int(s.allowed) {
		s.Fail(textNoRoom)
	}
}
