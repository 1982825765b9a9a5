package lua

import "reflect"

// Estimated sizes in bytes. A slot includes the box of the number or string in it.
const (
	pointerSize   = 8
	slotSize      = 32
	cellSize      = slotSize
	entrySize     = 2*slotSize + 8
	nodeSize      = 16
	layoutSize    = 64
	tableSize     = 96
	functionSize  = 64
	nativeSize    = 320
	threadSize    = 256
	goroutineSize = 8 << 10
	tokenSize     = 72 // of the tree
	prototypeSize = 256
	smallProgram  = 2 << 20

	// Go's stacks grow by doubling, so these are twice the size of the frames.
	callStackSize  = 1024 // a call, with its frame
	nodeStackSize  = 256  // a level of the tree
	levelStackSize = 1024 // a level of a native function's recursion
	nativeLevels   = 2    // what any native function may use
	borrowedStack  = 64 << 10
)

const (
	firstAllowance = 64 << 10 // what a run may use without a reservation
	maxSlack       = 16 << 20 // of an allowance over the reachable bytes
	shortString    = 32       // up to this length, a string is counted once for each reference
)

// Charge accounts for an allocation, before it is made.
func (t *Thread) Charge(bytes int) {
	t.Step(1 + bytes/bytesPerStep)
	if t.used += bytes; t.used > t.allowance {
		t.renewAllowance(bytes)
	}
	t.allocated += bytes
}

// ChargeData is Charge for a value that the host passes in or out. Those may be larger than anything
// that a program can make, so they raise its limit. They take memory from the lease all the same.
func (t *Thread) ChargeData(bytes int) {
	t.data = min(t.data+stringSize(bytes)+slotSize, maxData)
	t.Charge(bytes)
}

// ChargeString accounts for a string, before it is made.
func (t *Thread) ChargeString(bytes int) {
	if bytes > MaxString {
		t.Abort(errMemory)
	}
	t.Charge(stringSize(bytes))
}

// stringSize allows for the allocator's size classes.
func stringSize(length int) int { return length + min(length/4, 8<<10) + 8 }

// Settle says that the running native function holds only so many bytes that Lua cannot reach.
func (t *Thread) Settle(bytes int) { t.allocated = bytes }

// Recurse accounts for the stacks, before the running function goes so many levels deeper in Go.
func (t *Thread) Recurse(levels int) {
	if size := t.goStack + levels*levelStackSize + cap(t.stack)*slotSize; size > t.stackPeak {
		t.Charge(size - t.stackPeak)
		t.allocated, t.stackPeak = t.allocated-(size-t.stackPeak), size
	}
}

// Used estimates the bytes in use, with some garbage.
func (t *Thread) Used() int { return t.used }

// renewAllowance forgets the garbage among the charges, and makes room for an allocation.
func (t *Thread) renewAllowance(bytes int) {
	c := t.newCensus()
	for co := range t.started {
		c.add(co)
	}
	t.used = c.finish() + bytes
	if t.used > MaxMemory+t.data+min(c.layouts, MaxMemory) {
		t.Abort(errMemory)
	}
	t.allowance = t.used + min(max(t.used/2, firstAllowance), max(maxSlack, t.data/4))
	t.reserve(t.allowance - firstAllowance)
}

// collectCoroutines ends the suspended coroutines that are unreachable, once there may be many.
// Unlike a charge it happens only in a call, when no value is on its way between two places.
func (t *Thread) collectCoroutines() {
	if len(t.started) < 2*t.survivors+16+t.used/(16*goroutineSize) {
		return
	}
	t.newCensus().finish()
	for co := range t.started {
		if co.mark != t.epoch && co.status == suspended {
			t.release(co)
		}
	}
	t.survivors = len(t.started)
}

// census adds up the size of what is reachable.
type census struct {
	*VM
	bytes   int
	layouts int // further bytes, which come from the lease but do not lower what a program may hold
	pending []Value
	strings map[uintptr]bool // by the address of their bytes
	sources map[*Program]bool
}

func (vm *VM) newCensus() *census {
	vm.epoch = max(vm.epoch+1, 1)
	c := &census{VM: vm, strings: map[uintptr]bool{}, sources: map[*Program]bool{}}
	c.add(vm.main)
	for _, e := range vm.Globals.entries {
		c.add(e.value)
	}
	return c
}

func (c *census) add(v Value) {
	switch v := v.(type) {
	case String:
		if len(v) > shortString {
			address := reflect.ValueOf(v).Pointer()
			if c.strings[address] {
				return
			}
			c.strings[address] = true
		}
		c.bytes += stringSize(len(v))
	case *cell:
		c.bytes += cellSize
		c.add(v.value)
	case *Table:
		if v != nil && !v.ReadOnly {
			c.visit(v, &v.mark)
		}
	case *Function:
		c.visit(v, &v.mark)
	case *Thread:
		c.visit(v, &v.mark)
	}
}

func (c *census) visit(v Value, mark *uint32) {
	if *mark != c.epoch {
		*mark, c.pending = c.epoch, append(c.pending, v)
	}
}

func (c *census) finish() int {
	for last := len(c.pending) - 1; last >= 0; last = len(c.pending) - 1 {
		v := c.pending[last]
		c.pending = c.pending[:last]
		switch v := v.(type) {
		case *Table:
			c.addTable(v)
		case *Function:
			c.addFunction(v)
		case *Thread:
			c.addThread(v)
		}
	}
	return c.bytes + c.layouts
}

func (c *census) addTable(tab *Table) {
	c.bytes += tableSize + len(tab.array)*slotSize + cap(tab.entries)*entrySize
	if tab.layout != nil {
		c.layouts += layoutSize + len(tab.layout.nodes)*nodeSize
	}
	c.add(tab.Meta)
	for _, v := range tab.array {
		c.add(v)
	}
	for _, e := range tab.entries {
		c.add(e.key)
		c.add(e.value)
	}
}

func (c *census) addFunction(f *Function) {
	c.bytes += functionSize + len(f.upvalues)*pointerSize
	for _, upvalue := range f.upvalues {
		c.add(upvalue)
	}
	if f.native != nil {
		c.bytes += nativeSize
	} else if program := f.prototype.program; !c.sources[program] {
		c.bytes, c.sources[program] = c.bytes+program.cost, true
	}
}

func (c *census) addThread(t *Thread) {
	if c.bytes += threadSize + t.stackPeak; t.resume != nil {
		c.bytes += goroutineSize
	}
	for _, v := range t.stack {
		c.add(v)
	}
	for depth := range len(t.callers) + 1 {
		if f := t.frameAt(depth); !f.isLua() {
			c.bytes += f.allocated
		}
	}
	// Go's collector would keep what lies above the tops.
	clear(t.stack[len(t.stack):cap(t.stack)])
	clear(t.callers[len(t.callers):cap(t.callers)])
}
