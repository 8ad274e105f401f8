import type { Outcome } from '../../../src/platform/base/index.ts'
import type { Raft, RaftMessage } from '../../../src/protocols/consensus/raft/index.ts'
import {
  type EntryEnd,
  type LogAccess,
  SERVING_LEASE_MS,
} from '../../../src/server/coordination/core/index.ts'
import type { Host } from '../../simulator/index.ts'
import type { RaftTypes } from '../raft/raft-cluster.ts'
import type { LogNode } from '../replicated-log/log-node.ts'
import { nodeNumber } from '../replicated-log/node-ids.ts'
import { OwnRequests } from '../replicated-log/own-requests.ts'
import type { Forward, TreeTypes } from './tree-types.ts'

export type TreeLogNode = LogNode<RaftMessage, Raft>

type Ended = (outcome: Outcome, index: number) => void

interface PendingForward {
  readonly to: number
  readonly epoch: number
  readonly what: 'propose' | 'report'
  readonly ended: (end: EntryEnd) => void
}

interface Ahead {
  readonly index: number
  readonly ended: () => void
}

const NOTHING: readonly Ahead[] = []
/** Delay before a read that no leader answered is retried. */
const ASK_AGAIN_MS = 10
const LOST: EntryEnd = { type: 'unknown', reason: 'the leader does not answer' }

/**
 * The coordinator's access to the log, on any node. As in a real server, a proposal is forwarded to the leader only
 * once, and has failed if entries of a later leader are applied first.
 */
export class TreeLog implements LogAccess {
  readonly maxEntryBytes = 100_000
  readonly #host: Host<TreeTypes>
  readonly #onReport: (data: Uint8Array) => void
  readonly #own = new OwnRequests()
  readonly hostOfLog: Host<RaftTypes>
  /** Set after construction, since its machine needs the coordinator. */
  log!: TreeLogNode
  readonly #forwards = new Map<number, PendingForward>()
  #nextForward = 0
  /** Committed requests that are not applied on this node yet. */
  #ahead: readonly Ahead[] = NOTHING
  #appliedEpoch = 0
  #pending = 0
  #askedIn = 0

  /** `onReport` receives the reports that nodes send to this one as the leader. */
  constructor(host: Host<TreeTypes>, onReport: (data: Uint8Array) => void) {
    this.#host = host
    this.#onReport = onReport
    this.hostOfLog = this.#own.hostOfLog(host)
  }

  get epoch(): number {
    return this.log.log.status().epoch
  }

  get leaderEpoch(): number | undefined {
    const { role, epoch } = this.log.log.status()
    return role === 'leader' ? epoch : undefined
  }

  propose(data: Uint8Array, ended: (end: EntryEnd) => void): boolean {
    const { epoch, leader } = this.log.log.status()
    if (leader === undefined || (this.#pending > 0 && epoch !== this.#askedIn)) return false
    this.#askedIn = epoch
    this.#pending++
    this.#send('propose', data, (end) => {
      this.#pending--
      ended(end)
    })
    return true
  }

  proposeAsLeader(epoch: number, data: Uint8Array): void {
    if (this.leaderEpoch === epoch) this.#proposeHere(data, () => undefined)
  }

  barrier(ready: (failure?: string) => void): void {
    const untilMs = this.#host.monotonicMs + SERVING_LEASE_MS
    const ask = (): void => {
      this.#read((outcome) => {
        if (outcome === 'executed') ready()
        else if (this.#host.monotonicMs < untilMs) this.#host.after(ASK_AGAIN_MS, ask)
        else ready('no leader')
      })
    }
    ask()
  }

  reportToLeader(data: Uint8Array, confirmed: () => void): void {
    if (this.log.log.status().leader === undefined) return
    this.#send('report', data, ({ type }) => {
      if (type === 'committed') confirmed()
    })
  }

  /** Runs the callbacks of completed requests. Returns true if there were any. */
  poll(): boolean {
    const { index: appliedIndex, epoch } = this.log.applied
    if (this.#appliedEpoch !== epoch) this.#reached(epoch)
    const reached =
      this.#ahead.length > 0 ? this.#ahead.filter(({ index }) => index <= appliedIndex) : NOTHING
    if (reached.length > 0) this.#ahead = this.#ahead.filter(({ index }) => index > appliedIndex)
    for (const { ended } of reached) ended()
    return this.#own.poll() || reached.length > 0
  }

  receive(from: number, message: Forward): void {
    if (message.type === 'forward') this.#run(from, message)
    else if (message.outcome === 'not-executed') this.#end(message.forward, { type: 'returned' })
    else if (message.outcome === 'executed') this.#agreed(message.forward, message.index)
    // An unknown outcome is resolved by the next leader's entries, if at all.
  }

  /** Fails the proposals sent to earlier leaders, which can no longer be applied. */
  #reached(epoch: number): void {
    this.#appliedEpoch = epoch
    for (const [forward, { epoch: askedIn, what }] of [...this.#forwards])
      if (what === 'propose' && askedIn < epoch) this.#end(forward, { type: 'over' })
  }

  /** Requests to an unreachable peer may still take effect, so they are abandoned only after a delay. */
  unreachable(peer: number): void {
    const lost = [...this.#forwards].filter(([, { to }]) => to === peer).map(([forward]) => forward)
    if (lost.length === 0) return
    this.#host.after(SERVING_LEASE_MS, () => {
      for (const forward of lost) this.#end(forward, LOST)
    })
  }

  /** Abandons all requests, because a snapshot has replaced entries that this node never applied. */
  replaced(): void {
    for (const forward of [...this.#forwards.keys()]) this.#end(forward, LOST)
  }

  #send(what: PendingForward['what'], data: Uint8Array, ended: (end: EntryEnd) => void): void {
    const { role, leader, epoch } = this.log.log.status()
    if (role === 'leader') {
      const callback: Ended = (outcome, index) => ended(endOf(outcome, index))
      if (what === 'propose') this.#proposeHere(data, callback)
      else this.#receive(data, callback)
      return
    }
    const forward = this.#nextForward++
    const to = nodeNumber(leader!)
    this.#forwards.set(forward, { to, epoch, what, ended })
    this.#host.send(to, { type: 'forward', forward, epoch, what, data })
  }

  #run(from: number, { forward, epoch, what, data }: Extract<Forward, { type: 'forward' }>): void {
    const answer: Ended = (outcome, index) =>
      this.#host.send(from, { type: 'forward-ended', forward, outcome, index })
    if (this.leaderEpoch !== epoch) answer('not-executed', 0)
    else if (what === 'propose') this.#proposeHere(data, answer)
    else this.#receive(data, answer)
  }

  #proposeHere(data: Uint8Array, ended: Ended): void {
    const callback = (outcome: Outcome, index: unknown): void => ended(outcome, (index as number) ?? 0)
    this.log.propose(this.#own.add(callback), data)
  }

  #receive(data: Uint8Array, ended: Ended): void {
    this.#onReport(data)
    this.#read((outcome) => ended(outcome, this.log.applied.index))
  }

  #read(ended: (outcome: Outcome) => void): void {
    this.log.read(this.#own.add(ended), '')
  }

  #agreed(forward: number, index: number): void {
    const pending = this.#forwards.get(forward)
    this.#forwards.delete(forward)
    if (pending)
      this.#ahead = [...this.#ahead, { index, ended: () => pending.ended(endOf('executed', index)) }]
  }

  #end(forward: number, end: EntryEnd): void {
    const pending = this.#forwards.get(forward)
    this.#forwards.delete(forward)
    pending?.ended(end)
  }
}

function endOf(outcome: Outcome, index: number): EntryEnd {
  if (outcome === 'unknown') return LOST
  return outcome === 'executed' ? ({ type: 'committed', index } as EntryEnd) : { type: 'returned' }
}
