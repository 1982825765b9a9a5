package script

import (
	"context"
	"time"
)

// pacing is what the Scheduler knows of one run.
type pacing struct {
	ctx      context.Context
	began    time.Time // It moves on by each wait for a quantum, and each long one for a key.
	left     int       // steps of the present quantum
	computed int       // steps so far
	stage    stage
	waited   time.Duration // since Input.Progress was last called
	slow     bool
	kills    int64 // Scheduler.kills when it became slow
}

// check is lua.VM.Check.
func (in *interpreter) check(steps int) {
	in.computed += steps
	if in.stage == short && in.computed > shortQuanta*quantumSteps {
		in.stage = queued
	}
	in.spend(steps)
	in.stopIfTold()
}

// spend takes steps from the run's quantum, and waits for the next one if that is over.
func (in *interpreter) spend(steps int) {
	in.left -= steps
	if in.left < 0 && in.Scheduler != nil && in.Scheduler.spent.Add(int64(steps)) > spareSteps {
		in.awaitQuantum()
	}
}

// awaitQuantum counts its time neither against the script's limit, nor against the deadline of its transaction.
func (in *interpreter) awaitQuantum() {
	start := time.Now()
	err := in.Scheduler.await(in.ctx, in.stage)
	in.waited += time.Since(start)
	if err == nil && in.waited > in.Timeout/2 && in.Progress != nil {
		in.waited = 0
		err = in.Progress()
	}
	took := time.Since(start)
	if took > slowAfter {
		in.Scheduler.slowAt.Store(new(time.Now()))
	}
	if err != nil {
		in.vm.Abort(err)
	}
	in.vm.Extend(took)
	in.began = in.began.Add(took)
	in.left = quantumSteps
	if in.stage == queued {
		in.stage = admitted
	}
}

// stopIfTold aborts a run for Input.Err or Scheduler.Kill.
func (in *interpreter) stopIfTold() {
	if in.Err != nil && in.Err() != nil {
		in.vm.Abort(in.Err())
	}
	switch s := in.Scheduler; {
	case in.slow && in.kills != s.kills.Load():
		in.vm.Abort(errKilled)
	case !in.slow && s != nil && time.Since(in.began) > slowAfter:
		in.slow = true
		in.kills = s.kills.Load()
		s.slow.Add(1)
		s.slowAt.Store(new(time.Now()))
	}
}
