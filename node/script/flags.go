package script

// Flags say what a script or function may do.
type Flags struct {
	// Shebang says that the flags are declared, as a function's always are. Other scripts
	// have Redis's older and looser rules.
	Shebang bool

	NoWrites, AllowOOM, AllowStale, NoCluster, CrossSlot bool
}

type namedFlag struct {
	name string
	on   *bool
}

func (f *Flags) named() [5]namedFlag {
	return [...]namedFlag{
		{"no-writes", &f.NoWrites}, {"allow-oom", &f.AllowOOM}, {"allow-stale", &f.AllowStale},
		{"no-cluster", &f.NoCluster}, {"allow-cross-slot-keys", &f.CrossSlot},
	}
}

// Set turns a flag on, and says whether there is one of that name.
func (f *Flags) Set(name string) bool {
	for _, flag := range f.named() {
		if flag.name == name {
			*flag.on = true
			return true
		}
	}
	return false
}

// Names lists the flags that are on, in Redis's order.
func (f *Flags) Names() (names []string) {
	for _, flag := range f.named() {
		if *flag.on {
			names = append(names, flag.name)
		}
	}
	return names
}
