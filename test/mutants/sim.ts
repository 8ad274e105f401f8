import type { Mutant } from './mutant.ts'

const FAULTS = ['test/sim/run/faults.test.ts']
const DISK = ['test/sim/virtual-disk.test.ts']
const SHRINK = ['test/sim/run/shrink.test.ts']

export const SIM_MUTANTS: readonly Mutant[] = [
  {
    id: 'a dead process goes on until its step is over',
    file: 'sim/simulator/run/node-process.ts',
    find: 'this.#host.isAlive = false',
    replace: '',
    why: 'No protocol would ever be tried with a step half done.',
    tests: FAULTS,
    title: 'crashes within a step',
  },
  {
    id: 'a partition lets one direction through',
    file: 'sim/simulator/run/faults.ts',
    find: '    network.cut(there, here, until)\n',
    replace: '',
    why: 'Two leaders on different sides of a partition would never be tested.',
    tests: FAULTS,
    title: 'two sides are partitioned',
  },
  {
    id: 'a crash loses no write',
    file: 'sim/simulator/run/unit-disk.ts',
    find: 'const kept = this.#decisions.survivors(this.#node, this.#scheduler.nowMicros, length)',
    replace: 'const kept = length',
    why: 'A node that acknowledges before its write is durable would pass.',
    tests: FAULTS,
    title: 'is left by a crash',
  },
  {
    id: 'durable acknowledgements do not wait for the disk',
    file: 'sim/simulator/run/unit-disk.ts',
    find: 'if (write.number !== number) continue',
    replace: 'if (write.number === number) continue',
    why: 'Correct protocols would fail.',
    tests: FAULTS,
    title: 'is slow holds back what waits',
  },
  {
    id: 'a paused process forgets what came',
    file: 'sim/simulator/run/node-process.ts',
    find: 'this.#inbox.length < INBOX_MAX && this.#inbox.push(event) === 1',
    replace: 'this.#inbox.length < 1 && this.#inbox.push(event) === 1',
    why: 'A process that wakes with old messages in its buffers is how stale leaders speak.',
    tests: FAULTS,
    title: 'is paused handles',
  },
  {
    id: 'the monotonic clock jumps with the wall',
    file: 'sim/simulator/run/node-clock.ts',
    find: 'this.#wallOffsetMs += byMs',
    replace: 'this.#shownMs += byMs',
    why: 'Nodes would be tried under what no kernel does, and not under what kernels do.',
    tests: FAULTS,
    title: 'jumps shows another hour',
  },
  {
    id: 'fault decisions depend on a counter',
    file: 'sim/simulator/run/fault-decisions.ts',
    find: '  #hash(what: number, at: number, nth: number): number {\n',
    replace:
      '  #count = 0\n  #hash(what: number, at: number, nth: number): number {\n    nth += this.#count++\n',
    why: 'To take one fault away would change everything after it, and nothing could be reduced.',
    tests: ['test/sim/run/fault-decisions.test.ts'],
    title: 'the decision for a message does not depend on earlier messages',
  },
  {
    id: 'reduced to another violation',
    file: 'sim/simulator/run/shrink.ts',
    find: 'new Simulation(this.#model, plan).run().violation?.invariant !== this.#invariant',
    replace: '!new Simulation(this.#model, plan).run().violation && this.#invariant',
    why: 'The schedule would show another bug than the run that it came from.',
    tests: SHRINK,
    title: 'comes down to a handful',
  },
  {
    id: 'recovery accepted on any answer',
    file: 'sim/simulator/run/simulation.ts',
    find: 'this.#clients.hasProbed && (lasting ||',
    replace: 'this.#clients.hasProbed || (lasting ||',
    why: 'A protocol that stands still after a fault would pass for one that recovers.',
    tests: ['test/sim/run/simulation.test.ts'],
    title: 'demands progress',
  },
  {
    id: 'a misplaced write shows at once',
    file: 'sim/simulator/virtual-file.ts',
    find: 'this.#cached.set(bytes, offset)\n',
    replace: 'this.#cached.set(bytes, offset + this.#missBy)\n',
    why: 'Software that reads back what it wrote would notice what no software can.',
    tests: DISK,
    title: 'misses its place',
  },
]
