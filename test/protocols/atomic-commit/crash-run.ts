import { type AnyMessage, INITIAL_COUNT } from '../../../sim/models/index.ts'
import type { AtomicCommit, TransactionEnd } from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId, RequestId } from '../../../src/protocols/consensus/index.ts'
import { COORDINATOR, CommitWorld } from './commit-world.ts'

/** A crash and restart of a process. */
export interface Crash {
  readonly node: NodeId
  /** Just before one of its outputs, or between two steps; counted from its start. */
  readonly before: 'output' | 'step'
  readonly count: number
  /** Number of pending writes that survive the crash. */
  readonly kept: number
  /** `soon`: at once. `late`: once the others cannot progress without it. */
  readonly back: 'soon' | 'late'
}

/** A step is shorter than any timeout; all steps together exceed every timeout. */
const STEP_MS = 3_000
const STEPS_MAX = 50
/** Longer than three participants take to go on without a coordinator. */
const STEPS_ALONE = 30
/** More than a participant ever has. */
const CANNOT = -INITIAL_COUNT - 1

/**
 * Runs conflicting transactions in sequence while processes crash as planned. In every second one, except the last, a
 * participant votes no.
 */
export class CrashRun {
  readonly crashes: readonly Crash[]
  /** Violated invariants; empty if there are none. */
  readonly violations: string[] = []
  /** The crashes that happened; a process may never reach the planned output. */
  readonly windows: string[] = []
  /** True if an in-doubt participant had to wait for a crashed node. */
  isBlocked = false
  readonly #nodes: readonly NodeId[]
  readonly #participants: readonly NodeId[]
  readonly #world: CommitWorld
  readonly #ends = new Map<RequestId, TransactionEnd>()
  readonly #planned: Crash[]
  /** Only 3PC among survivors guarantees T11. */
  readonly #isPhased: boolean
  readonly #down = new Set<NodeId>()

  constructor(
    protocol: AtomicCommit<AnyMessage>,
    participants: readonly NodeId[],
    transactions: number,
    crashes: readonly Crash[],
  ) {
    this.crashes = crashes
    this.#participants = participants
    this.#nodes = [COORDINATOR, ...participants]
    this.#planned = [...crashes]
    this.#isPhased = protocol.name === '3pc, survivors'
    this.#world = new CommitWorld(protocol, participants, {
      told: (node, event) => void (event.startsWith('ends') && this.windows.push(`${node} ${event}`)),
      answered: (request, end) => void this.#ends.set(request, end as TransactionEnd),
      violated: (invariant, detail) => void this.violations.push(`${invariant}: ${detail}`),
    })
    for (const node of this.#nodes) this.#arm(node)
    this.#world.pass(0)
    for (let left = transactions; left > 0; left--) {
      const last = left % 2 === 0 ? CANNOT : -1
      this.#world.commit(
        participants.map((node, place) => {
          if (place === 0) return [node, participants.length - 1]
          return [node, place === participants.length - 1 ? last : -1]
        }),
      )
      this.#goOn()
    }
    this.#wait(STEPS_ALONE)
    this.isBlocked = participants.some((node) => this.#world.unfinished(node)?.length)
    do {
      for (const node of this.#down) this.#restart(node)
      this.#wait(STEPS_MAX)
    } while (this.#down.size > 0)
    this.#checkEnd(transactions)
  }

  /** Runs until no event is left. */
  #goOn(): void {
    this.#notice()
    for (let event = this.#world.events[0]; event; event = this.#world.events[0]) {
      this.#world.happen(event)
      this.#notice()
      if (this.#isPhased) this.#world.checkPhases()
    }
  }

  /** Runs until all transactions have finished or are blocked. */
  #wait(steps: number): void {
    for (let step = 0; step < steps; step++) {
      if (this.#nodes.every((node) => this.#world.unfinished(node)?.length === 0)) return
      this.#world.pass(STEP_MS)
      this.#goOn()
    }
  }

  /** Restarts each crashed node, or schedules its restart. */
  #notice(): void {
    for (const node of this.#nodes) {
      if (this.#world.process(node).driver || this.#down.has(node)) continue
      const at = this.#planned.findIndex((crash) => crash.node === node)
      const [crash] = this.#planned.splice(at, 1)
      if (crash!.back === 'soon') this.#restart(node)
      else this.#down.add(node)
    }
  }

  #restart(node: NodeId): void {
    this.#down.delete(node)
    this.#world.process(node).start()
    this.#arm(node)
  }

  #arm(node: NodeId): void {
    const next = this.#planned.find((crash) => crash.node === node)
    if (next?.before === 'output') this.#world.process(node).crashBeforeOutput(next.count, next.kept)
    else if (next) this.#world.process(node).crashAfterStep(next.count, next.kept)
  }

  /** Checks that the stock is preserved, no transaction is blocked, and the reported outcomes are true. */
  #checkEnd(transactions: number): void {
    const told = (type: string): number => [...this.#ends.values()].filter((end) => end.type === type).length
    const gained = this.#participants.map((node) => this.#world.gained(node))
    const moved = -gained[1]!
    for (const node of this.#nodes)
      if (this.#world.unfinished(node)?.length !== 0)
        this.violations.push(`T9 every transaction terminates: ${node}`)
    if (gained.reduce((sum, each) => sum + each) !== 0 || gained.slice(1).some((each) => each !== -moved))
      this.violations.push(`nothing appears and nothing is lost: ${gained}`)
    if (moved < told('committed') || moved > transactions - told('aborted'))
      this.violations.push(`reported outcomes are true: ${moved} moved, ${[...this.#ends.values()]}`)
  }
}
