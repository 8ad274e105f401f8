import { assert, type Outcome } from '../../../src/platform/base/index.ts'
import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import type { Entry } from '../../../src/protocols/consensus/index.ts'
import type { Raft, RaftMessage } from '../../../src/protocols/consensus/raft/index.ts'
import {
  cpCommandCodec,
  encodeOperations,
  type ReadLevel,
  type WriteResult,
} from '../../../src/protocols/data-sets/index.ts'
import { CpMachine, Freshness } from '../../../src/server/data-sets/core/index.ts'
import type { Host, ModelNode, ModelTypes } from '../../simulator/index.ts'
import { hostWith } from '../host-with.ts'
import type { RaftCluster, RaftTypes } from '../raft/raft-cluster.ts'
import type { LogDisk } from '../replicated-log/log-disk.ts'
import type { LogMachine } from '../replicated-log/log-machine.ts'
import type { LogNode } from '../replicated-log/log-node.ts'
import type { LogOperation } from '../replicated-log/log-types.ts'
import type { MapCommand } from '../replicated-log/map-machine.ts'
import { nodeNumber } from '../replicated-log/node-ids.ts'
import { load, snapshotOf } from './snapshots.ts'

/** A write. Its result is the new version, or null if a `cas` failed; for a `delete`, whether the key existed. */
type CpWrite = MapCommand & { readonly ttlMs?: number }

/** `get` returns `[value, version]` or null, and `count` returns `{ value, version }` with the number of keys. */
type CpRead = ({ readonly f: 'get'; readonly key: string } | { readonly f: 'count' }) & {
  readonly read?: ReadLevel
}

export type CpOperation = CpWrite | CpRead | Extract<LogOperation, { readonly f: 'members' | 'transfer' }>

/** A follower passes a write to the leader, as a server does. */
type Forwarding =
  | { readonly type: 'Forward'; readonly request: number; readonly operation: CpWrite }
  | {
      readonly type: 'Forwarded'
      readonly request: number
      readonly outcome: Outcome
      readonly value: unknown
    }

export interface CpTypes extends ModelTypes {
  message: RaftTypes['message'] | Forwarding
  unit: RaftTypes['unit']
  disk: LogDisk
  operation: CpOperation
  settings: RaftTypes['settings']
}

const SET = 'data'
/** Base of the ids of background read barriers; clients' requests count from 0. */
const OWN_REQUESTS = 2 ** 30

/** One server with a CP data set: the servers' state machine and read levels on a Raft node. */
export class CpNode implements ModelNode<CpTypes> {
  readonly machine: CpMachine = new CpMachine()
  readonly raft: LogNode<RaftMessage, Raft>
  readonly #host: Host<CpTypes>
  readonly #freshness = new Freshness()
  /** The read barriers in flight, with the reads that wait for them. */
  readonly #barriers = new Map<number, { readonly beganMs: number; readonly read: CpRead | undefined }>()
  /** The writes in flight, with the followers that forwarded them. */
  readonly #writes = new Map<number, { readonly operation: CpWrite; readonly from: number | undefined }>()
  /** The highest version that this node's client has written or read. */
  #seen = 0
  #ownRequests = OWN_REQUESTS

  constructor(host: Host<CpTypes>, disk: LogDisk, cluster: RaftCluster) {
    this.#host = host
    const logHost = hostWith<RaftTypes>(host as Host, {
      send: (to, message) => host.send(to, message),
      sendAfter: (write, to, message) => host.sendAfter(write, to, message),
      persist: (write, unit) => host.persist(write, unit),
      answer: (request, outcome, value) => this.#answered(request, outcome, value),
    })
    this.raft = cluster.start(logHost, disk, asLogMachine(this.machine))
  }

  /** Number of keys in this node's own state. */
  get count(): number {
    return this.machine.list(SET, { prefix: '', after: '', limit: Number.POSITIVE_INFINITY }).records.length
  }

  /** The value of a key in this node's own state. */
  valueAt(key: string): string | undefined {
    return this.machine.get(SET, key).records[0]?.value
  }

  tick(): void {
    this.raft.tick()
  }

  written(write: number): void {
    this.raft.written(write)
  }

  unreachable(peer: number): void {
    this.raft.unreachable(peer)
  }

  receive(from: number, message: CpTypes['message']): void {
    if (message.type === 'Forward') this.#propose(message.request, message.operation, from)
    else if (message.type === 'Forwarded') this.#answerWrite(message.request, message.outcome, message.value)
    else this.raft.receive(from, message)
  }

  request(request: number, operation: CpOperation): void {
    if (operation.f === 'members' || operation.f === 'transfer') this.raft.request(request, operation)
    else if (operation.f === 'get' || operation.f === 'count') this.#read(request, operation)
    else {
      const { role, leader } = this.raft.log.status()
      if (role === 'leader' || leader === undefined) this.#propose(request, operation, undefined)
      else this.#host.send(nodeNumber(leader), { type: 'Forward', request, operation })
    }
  }

  #read(request: number, read: CpRead): void {
    const { read: level = 'linearizable' } = read
    const nowMs = this.#host.monotonicMs
    if (this.#freshness.needsBarrier(level, this.machine.version < this.#seen, nowMs))
      this.#barrier(request, read)
    else {
      this.#serve(request, read)
      if (this.#freshness.takeRefresh(level, nowMs)) this.#barrier(this.#ownRequests++, undefined)
    }
  }

  #barrier(request: number, read: CpRead | undefined): void {
    this.#barriers.set(request, { beganMs: this.#host.monotonicMs, read })
    this.raft.read(request, '')
  }

  #serve(request: number, read: CpRead): void {
    const { version } = this.machine
    this.#seen = Math.max(this.#seen, version)
    if (read.f === 'count') this.#host.answer(request, 'executed', { value: this.count, version })
    else {
      const [record] = this.machine.get(SET, read.key).records
      this.#host.answer(request, 'executed', record ? [record.value, record.version] : null)
    }
  }

  #propose(request: number, operation: CpWrite, from: number | undefined): void {
    const { f, key, ttlMs = 0 } = operation
    const ifVersion = f === 'cas' ? operation.version : undefined
    const value = f === 'delete' ? '' : operation.value
    const operations = encodeOperations([{ type: f === 'delete' ? f : 'put', key, ifVersion, value, ttlMs }])
    const entry = new ByteWriter()
    cpCommandCodec.write(entry, { type: 'write', ticket: request, set: SET, operations })
    this.#writes.set(request, { operation, from })
    this.raft.propose(request, entry.view())
  }

  #answered(request: number, outcome: Outcome, result: unknown): void {
    const barrier = this.#barriers.get(request)
    const write = this.#writes.get(request)
    this.#barriers.delete(request)
    this.#writes.delete(request)
    if (barrier && outcome === 'executed') {
      this.#freshness.confirmed(barrier.beganMs)
      if (barrier.read) this.#serve(request, barrier.read)
    } else if (write) {
      const value = outcome === 'executed' ? resultOf(write.operation, result as WriteResult) : undefined
      if (write.from === undefined) this.#answerWrite(request, outcome, value)
      else this.#host.send(write.from, { type: 'Forwarded', request, outcome, value })
    } else if (request < OWN_REQUESTS) this.#host.answer(request, outcome, result)
  }

  #answerWrite(request: number, outcome: Outcome, value: unknown): void {
    if (typeof value === 'number') this.#seen = Math.max(this.#seen, value)
    this.#host.answer(request, outcome, value)
  }
}

function resultOf({ f }: CpWrite, { failed, version, changed }: WriteResult): unknown {
  if (f === 'delete') return changed > 0
  return failed === undefined ? version : null
}

function asLogMachine(machine: CpMachine): LogMachine {
  return {
    get state() {
      return snapshotOf(machine)
    },
    apply(entry: Entry) {
      let result: WriteResult | undefined
      machine.apply(entry, {
        applied: (_ticket, applied) => {
          result = applied
        },
        changed: () => undefined,
        ignored: (reason) => assert(false, reason),
      })
      return result
    },
    restore: (state) => load(machine, state as Uint8Array[]),
    read: () => null,
    copy() {
      const copy = new CpMachine()
      load(copy, snapshotOf(machine))
      return asLogMachine(copy)
    },
  }
}
