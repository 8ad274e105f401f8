import type { Run, Write } from '../../../src/workflow/core/index.ts'
import type { Run as Simulation } from '../../simulator/index.ts'
import { OWNER_WRITES, ownerWriteOf, parentWriteOf } from './write-kinds.ts'

const EVENTS = [
  'killed before',
  'killed after',
  'request late or lost',
  'reply late or lost',
  'taken over',
  'signalled',
  'cancelled',
] as const

const RELEASING = [
  'finish',
  'waking finish',
  'suspension',
  'continuation',
  'start of children',
  'wait for a child',
]

/** One counter for each write of an owner and each event that can interfere with it. */
export const WRITE_COUNTERS: readonly string[] = [
  ...OWNER_WRITES,
  'release',
  'problem',
  'mark of a child',
  'cancellation of a child',
]
  .flatMap((kind) => EVENTS.map((event) => `${kind}: ${event}`))
  // A transaction is compensated only after the outcome is stored, and the run then accepts no signal or cancellation.
  .filter((counter) => !/^compensating transaction: (?:signalled|cancelled)/.test(counter))
  // Only its parent changes a child in the model.
  .filter((counter) => !/^(?:waking finish: signalled|\w+ of a child: (?:signalled|cancelled))/.test(counter))

/** Counts the faults and the races that have hit each kind of write. */
export class WriteCoverage {
  readonly #simulation: Pick<Simulation, 'saw'>
  /** By run: every durable version of its row. */
  readonly #versions = new Map<string, Run[]>()
  /** The node of each write in flight. */
  readonly #senders = new Map<Write, number>()

  constructor(simulation: Pick<Simulation, 'saw'>) {
    this.#simulation = simulation
  }

  stored(row: Run): void {
    const versions = this.#versions.get(row.id) ?? []
    versions.push(row)
    this.#versions.set(row.id, versions)
  }

  sent(node: number, write: Write): void {
    this.#senders.set(write, node)
  }

  killed(node: number): void {
    for (const [write, sender] of this.#senders) if (sender === node) this.killedAt(write)
  }

  killedAt(write: Write): void {
    this.#senders.delete(write)
    this.#count(write, (_, next) => (next === write.run ? 'killed after' : 'killed before'))
  }

  /** `isWritten` is undefined after a timeout. */
  ended(write: Write, isWritten: boolean | undefined): void {
    this.#senders.delete(write)
    if (isWritten) return

    this.#count(write, (expected, next) => {
      if (next === undefined) return 'request late or lost'
      if (next === write.run) return 'reply late or lost'
      if (next.owner !== expected.owner) return 'taken over'
      if (next.record.signals.length > expected.record.signals.length) return 'signalled'
      return next.record.outcome && !expected.record.outcome ? 'cancelled' : undefined
    })
  }

  /** `eventOf` gets the version that the write expects, and the one that has replaced it. */
  #count(write: Write, eventOf: (expected: Run, next?: Run) => (typeof EVENTS)[number] | undefined): void {
    const versions = this.#versions.get(write.run.id) ?? []
    const index = versions.findIndex(({ stamp }) => stamp === write.expected)
    const expected = versions[index]
    const event = expected && eventOf(expected, versions[index + 1])
    const counter = event && `${kindOf(expected, write.run)}: ${event}`
    if (counter && WRITE_COUNTERS.includes(counter)) this.#simulation.saw(counter)
  }
}

function kindOf(before: Run, { owner, record }: Run): string {
  const ofParent = parentWriteOf(before.record, record)
  if (ofParent) return ofParent

  const kind = ownerWriteOf(before.record, record)
  if (owner !== undefined) return kind === 'suspension' || kind === 'wait for a child' ? 'renewal' : kind
  if (record.problem && record.problem !== before.record.problem) return 'problem'
  return RELEASING.includes(kind) ? kind : 'release'
}
