package procs

import (
	"bytes"
	"os"
	"runtime/debug"
	"strings"
	"unsafe"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

const (
	// hugePage is the size of one where small pages have smallPage bytes. Elsewhere they are
	// too large for a heap like ours.
	hugePage, smallPage = 2 << 20, 4 << 10
	// The runtime does not count the gaps that a huge page fills. So only the beginning of the heap
	// has any, which it uses first: hugeHeap bytes, and 1/hugeShare of its memory limit at most.
	hugeHeap  = 256 << 20
	hugeShare = 16
)

// hugeMode is the file in which the kernel shows who gets transparent huge pages.
const hugeMode = "/sys/kernel/mm/transparent_hugepage/enabled"

// askForHugePages has the heap lie on them where the kernel gives them to those only who ask.
// Short tasks each touch a little of much memory, and on small pages most of those touches begin
// with a walk through the page tables; in a virtual machine through the host's as well.
func askForHugePages() {
	mode, _ := os.ReadFile(hugeMode) // empty where there are none
	if !bytes.Contains(mode, []byte("[madvise]")) || os.Getpagesize() != smallPage ||
		strings.Contains(os.Getenv("GODEBUG"), "disablethp=1") {
		return
	}
	size := uintptr(min(hugeHeap, debug.SetMemoryLimit(-1)/hugeShare))
	if from, to := mappingOf(growHeap(size)); from < to {
		size = min(size, to-from) / hugePage * hugePage
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, from, size, unix.MADV_HUGEPAGE) // else pages stay small
	}
}

// growHeap has the runtime map so many bytes for its heap, which takes no memory, and returns an
// address there. Advice for what it has not mapped yet would be lost when it does.
func growHeap(size uintptr) (address uintptr) {
	defer debug.FreeOSMemory()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	for range size / hugePage { // in pieces: one that begins on a used page is cleared as a whole
		piece := make([]byte, hugePage)
		address = uintptr(unsafe.Pointer(&piece[0]))
	}
	return address
}

// mappingOf returns the range of the mapping that holds an address; an empty one if that is unknown.
func mappingOf(address uintptr) (from, to uintptr) {
	self, err := procfs.Self()
	if err != nil {
		return 0, 0
	}
	mappings, _ := self.ProcMaps() // none after an error
	for _, m := range mappings {
		if m.StartAddr <= address && address < m.EndAddr {
			return m.StartAddr, m.EndAddr
		}
	}
	return 0, 0
}
