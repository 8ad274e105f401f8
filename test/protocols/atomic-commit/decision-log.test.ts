import { describe, expect, test } from 'vitest'
import { pick, seededRandom } from '../../../sim/simulator/index.ts'
import {
  type CommitWrite,
  type Coordinator,
  type CoordinatorOutput,
  type CoordinatorRecord,
  DecisionLog,
  encodeDecisionEntry,
  type TransactionEnd,
  type TransactionId,
  type TwoPhaseMessage,
  twoPhaseCommit,
} from '../../../src/protocols/atomic-commit/index.ts'
import type { Entry, LogIndex, NodeId, RequestId, WriteId } from '../../../src/protocols/consensus/index.ts'
import { firstSeed } from '../../effort.ts'

const [C, A, B] = ['c', 'a', 'b'] as readonly string[] as readonly [NodeId, NodeId, NodeId]
const T1 = 'c/1/1' as TransactionId
const NO_BYTES = new Uint8Array()

/** A replicated log in which entries wait until they are committed. */
class SharedLog {
  readonly decisions: DecisionLog = new DecisionLog()
  /** The outcomes that all coordinators have announced: `c/1/1 commit`. */
  readonly told = new Set<string>()
  readonly #waiting: (() => void)[] = []
  #index = 0

  propose(data: Uint8Array, recorded: (isAccepted: boolean) => void): void {
    this.#waiting.push(() => {
      const entry = { type: 'data', index: ++this.#index as LogIndex, data } as unknown as Entry
      this.decisions.apply(entry, { recorded: (_, isAccepted) => recorded(isAccepted) })
    })
  }

  commit(goesOn: () => boolean = () => true): void {
    while (this.#waiting.length > 0 && goesOn()) this.#waiting.shift()!()
  }
}

/** A coordinator that keeps its records in the shared log, and notes what it says. */
class Host implements CoordinatorOutput<TwoPhaseMessage> {
  readonly lines: string[] = []
  /** The last transaction that it began. */
  transaction: TransactionId = T1
  readonly core: Coordinator<TwoPhaseMessage>
  readonly #log: SharedLog
  readonly #held = new Map<WriteId, (() => void)[]>()
  #written = 0

  constructor(log: SharedLog) {
    this.#log = log
    this.core = twoPhaseCommit.coordinator({ id: C, records: log.decisions.recordsOf(C) })
    this.core.step({ type: 'tick', nowMs: 0 }, this)
  }

  /** Begins a transaction of both participants, whose votes are to follow. */
  begin(): void {
    this.#log.commit()
    this.core.step({ type: 'begin', request: 1 as RequestId, nowMs: 0 }, this)
    this.askForVotes()
  }

  askForVotes(): void {
    const branches = [A, B].map((node) => ({ node, incarnation: 1, work: NO_BYTES }))
    this.core.step({ type: 'commit', transaction: this.transaction, branches, nowMs: 0 }, this)
  }

  hear(from: NodeId, message: TwoPhaseMessage): void {
    this.core.step({ type: 'message', from, message, nowMs: 0 }, this)
  }

  persist({ id, records }: CommitWrite<CoordinatorRecord>): void {
    const { epoch } = this.core.status()
    this.#log.propose(encodeDecisionEntry({ coordinator: C, epoch, records }), (isAccepted) => {
      if (isAccepted) {
        this.#written = id
        for (const send of this.#held.get(id) ?? []) send()
      }
      this.core.step({ type: isAccepted ? 'written' : 'refused', id }, this)
    })
  }

  sendNow(to: NodeId, { type, transaction }: TwoPhaseMessage): void {
    this.lines.push(`${type} to ${to}`)
    this.#log.told.add(`${transaction} ${type}`)
  }

  sendAfter(write: WriteId, to: NodeId, message: TwoPhaseMessage): void {
    if (write <= this.#written) this.sendNow(to, message as Parameters<typeof this.sendNow>[1])
    else this.#held.set(write, [...(this.#held.get(write) ?? []), () => this.sendNow(to, message)])
  }

  begun(_request: RequestId, transaction: TransactionId): void {
    this.transaction = transaction
  }

  rejected(_request: RequestId, reason: string): void {
    this.lines.push(`rejected: ${reason}`)
  }

  outcome(id: TransactionId, { type }: TransactionEnd): void {
    this.lines.push(`${id} ${type}`)
  }

  dropped(reason: string): void {
    this.lines.push(`dropped: ${reason}`)
  }

  trace(): void {}
}

/** Starts the next coordinator, which has written nothing yet, once the log has applied the fencing entry. */
function replace(log: SharedLog, started: (next: Host) => void): void {
  log.propose(log.decisions.fenceEntry(C), (isAccepted) => {
    if (isAccepted) started(new Host(log))
  })
}

/** `log.commit()` makes its epoch durable. */
function replaced(log: SharedLog): Host {
  const hosts: Host[] = []
  replace(log, (next) => void hosts.push(next))
  log.commit(() => hosts.length === 0)
  return hosts[0]!
}

const yes = { type: 'yes', transaction: T1, claim: 'durable' } as const

describe('coordinators that share a replicated log', () => {
  test('a successor replaces a crashed coordinator and delivers its decisions', () => {
    const log = new SharedLog()
    const first = new Host(log)
    first.begin()
    for (const node of [A, B]) first.hear(node, yes)
    log.commit()
    const second = replaced(log)
    log.commit()
    second.core.step({ type: 'tick', nowMs: 1 }, second)
    expect(second.lines).toEqual(['c/1/1 committed', 'commit to a', 'commit to b'])
  })

  test('a successor also recovers decisions made while it was taking over', () => {
    const log = new SharedLog()
    const last = new Host(log)
    last.begin()
    for (const node of [A, B]) last.hear(node, yes)
    const next = replaced(log)
    expect(last.lines).toContain('c/1/1 committed')
    expect(next.lines).toEqual(['c/1/1 committed', 'commit to a', 'commit to b'])
  })

  test('no successor starts without fencing, since it would presume aborted what its predecessor still commits', () => {
    const log = new SharedLog()
    const last = new Host(log)
    last.begin()
    const hasty = new Host(log)
    for (const node of [A, B]) last.hear(node, yes)
    log.commit()
    expect(hasty.core.status().isSuperseded).toBe(true)
    expect(last.lines).toContain('c/1/1 committed')
  })

  test('a successor that lost the race to another presumes no abort', () => {
    const log = new SharedLog()
    const owner = new Host(log)
    owner.begin()
    const late = new Host(log)
    late.hear(A, { type: 'inquire', transaction: owner.transaction, incarnation: 0 })
    for (const node of [A, B]) owner.hear(node, yes)
    log.commit()
    expect(owner.lines).toContain('c/1/1 committed')
    expect(late.lines).toEqual([])
  })

  test('only one of two concurrent successors may start', () => {
    const log = new SharedLog()
    const accepted: boolean[] = []
    for (const data of [log.decisions.fenceEntry(C), log.decisions.fenceEntry(C)])
      log.propose(data, (isAccepted) => void accepted.push(isAccepted))
    log.commit()
    expect(accepted).toEqual([true, false])
  })

  test('a slow predecessor cannot commit a transaction that its successor has presumed aborted', () => {
    const log = new SharedLog()
    const slow = new Host(log)
    slow.begin()
    const next = replaced(log)
    for (const node of [A, B]) slow.hear(node, yes)
    log.commit()
    next.hear(A, { type: 'inquire', transaction: T1, incarnation: 0 })
    expect(next.lines).toEqual(['abort to a'])
    expect(slow.lines).toEqual(['prepare to a', 'prepare to b', 'c/1/1 aborted'])
    slow.core.step({ type: 'begin', request: 2 as RequestId, nowMs: 0 }, slow)
    slow.hear(A, { type: 'inquire', transaction: T1, incarnation: 0 })
    expect(slow.lines.slice(3)).toEqual([
      'rejected: another coordinator has taken over',
      'dropped: coordinator is fenced',
    ])
  })

  test('under any sequence of takeovers, all nodes learn the same outcome', () => {
    const ends = { commit: 0, abort: 0 }
    for (let seed = firstSeed; seed < firstSeed + 300; seed++) {
      const random = seededRandom(`${seed}`)
      const log = new SharedLog()
      const hosts = [new Host(log)]
      for (let i = 0; i < 80; i++) {
        const host = pick(random, hosts)
        const [from, { transaction }] = [pick(random, [A, B]), pick(random, hosts)]
        const [request, nowMs] = [i as RequestId, 0]
        pick(random, [
          () => replace(log, (next) => void hosts.push(next)),
          () => host.core.step({ type: 'begin', request, nowMs }, host),
          () => host.askForVotes(),
          ...[1, 2, 3].map(() => () => host.hear(from, { ...yes, transaction })),
          () => host.hear(from, { type: 'inquire', transaction, incarnation: 0 }),
          ...[1, 2, 3].map((count) => () => log.commit(() => count-- > 0)),
        ])()
      }
      for (const said of log.told) {
        const [transaction, type] = said.split(' ') as [string, 'commit']
        if (type in ends) ends[type]++
        if (type === 'commit')
          expect([...log.told], `FENBU_SEED=${seed}`).not.toContain(`${transaction} abort`)
      }
    }
    expect(Math.min(ends.commit, ends.abort), 'of each kind there are some').toBeGreaterThan(10)
  })

  test('no transaction begins before the epoch is durable, since another successor may win', () => {
    const log = new SharedLog()
    const [one, other] = [new Host(log), new Host(log)]
    other.core.step({ type: 'begin', request: 1 as RequestId, nowMs: 0 }, other)
    log.commit()
    expect(one.core.status().isSuperseded).toBe(false)
    expect(other.core.status().isSuperseded).toBe(true)
    expect(other.lines).toEqual(['rejected: another coordinator has taken over'])
  })
})

describe('the state of the log', () => {
  const filled = (): DecisionLog => {
    const log = new SharedLog()
    const host = new Host(log)
    host.begin()
    for (const node of [A, B]) host.hear(node, yes)
    log.commit()
    return log.decisions
  }

  test.each(['taken', 'vacant'])(
    'goes into a snapshot, in chunks of any size, and comes back the same: %s',
    (lease) => {
      const decisions = filled()
      if (lease === 'vacant') {
        const data = decisions.fenceEntry(C)
        decisions.apply({ type: 'data', index: 9, data } as unknown as Entry, { recorded: () => undefined })
      }
      for (const chunkBytes of [1, 50, 10_000]) {
        const cursor = decisions.snapshot()
        const restored = new DecisionLog()
        const loader = restored.restore()
        for (let chunk = cursor.next(chunkBytes); chunk; chunk = cursor.next(chunkBytes)) loader.add(chunk)
        loader.finish()
        expect(restored.recordsOf(C)).toEqual(decisions.recordsOf(C))
        expect(restored.fenceEntry(C)).toEqual(decisions.fenceEntry(C))
        expect(restored.digest()).toBe(decisions.digest())
        expect(restored.digest()).not.toBe(new DecisionLog().digest())
      }
    },
  )

  test('is not replaced by a snapshot that lacks its end', () => {
    const cursor = filled().snapshot()
    const log = filled()
    const loader = log.restore()
    loader.add(cursor.next(1)!)
    expect(() => loader.finish()).toThrow('the snapshot ends after 1 records')
    expect(log.recordsOf(C)).toHaveLength(2)
  })

  test('is not changed by a malformed entry', () => {
    const log = filled()
    const accepted: boolean[] = []
    const out = { recorded: (_: LogIndex, isAccepted: boolean) => void accepted.push(isAccepted) }
    for (const data of [NO_BYTES, Uint8Array.of(200), Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, 0, 99)])
      log.apply({ type: 'data', index: 9, data } as unknown as Entry, out)
    expect(accepted).toEqual([false, false, false])
    expect(log.digest()).toBe(filled().digest())
  })
})
