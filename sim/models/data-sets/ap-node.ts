import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import type { ApType } from '../../../src/protocols/data-sets/index.ts'
import {
  AntiEntropy,
  type AntiEntropyOutput,
  type ApCommand,
  ApMachine,
  type ApMessage,
  type ApResult,
  decodeApMessage,
  encodeApMessage,
  writeApCommand,
} from '../../../src/server/data-sets/core/index.ts'
import type { Host, ModelDisk, ModelNode, ModelTypes } from '../../simulator/index.ts'
import { load, snapshotOf } from './snapshots.ts'

/**
 * A request on the data set of one CRDT. `update` takes an increment or a value as text, and '' to delete. `count`
 * reads a counter or a numeric register, or the size of a set or map, as `{ value, vector }`. `addOne` reads a
 * register and writes back one more.
 */
export type ApOperation =
  | { readonly f: 'update'; readonly crdt: ApType; readonly key: string; readonly value: string }
  | { readonly f: 'count'; readonly crdt: ApType }
  | { readonly f: 'addOne' }

export interface ApSettings {
  /** Commands after which a node takes a snapshot. */
  readonly snapshotAfter: number
  /** Size of the parts of a transfer. */
  readonly partBytes: number
}

type ApUnit =
  | { readonly type: 'command'; readonly data: Uint8Array }
  | { readonly type: 'snapshot'; readonly chunks: readonly Uint8Array[]; readonly applied: number }

export interface ApTypes extends ModelTypes {
  message: ApMessage
  unit: ApUnit
  disk: ApDisk
  operation: ApOperation
  settings: ApSettings
}

/** A snapshot, and the commands after it. */
export class ApDisk implements ModelDisk<ApUnit> {
  chunks: readonly Uint8Array[] | undefined
  /** Number of commands in the snapshot. */
  applied = 0
  commands: Uint8Array[] = []

  get length(): number {
    return this.applied + this.commands.length
  }

  write(unit: ApUnit): void {
    if (unit.type === 'command') this.commands.push(unit.data)
    else {
      this.commands = this.commands.slice(unit.applied - this.applied)
      this.chunks = unit.chunks
      this.applied = unit.applied
    }
  }

  copy(): ApDisk {
    return Object.assign(new ApDisk(), this, { commands: [...this.commands] })
  }
}

export interface ApNodeSetup extends ApSettings {
  readonly nodes: number
  readonly runId: string
  /** Called whenever a client's write is applied, also during a replay. */
  applied(request: number, result: ApResult): void
  rolledBack(): void
  saw(counter: string): void
}

/** Base of the tickets of merges; those of updates are the clients' request numbers. */
const MERGE_TICKETS = 2 ** 30

/** One server with an AP data set of each type: the servers' state machine and anti-entropy on a simulated disk. */
export class ApNode implements ModelNode<ApTypes>, AntiEntropyOutput {
  readonly machine: ApMachine = new ApMachine()
  readonly #host: Host<ApTypes>
  readonly #setup: ApNodeSetup
  readonly #antiEntropy: AntiEntropy
  readonly #members: readonly string[]
  /** The commands that are being written, by write number. */
  readonly #writing = new Map<number, Uint8Array>()
  #writes = 0
  #applied: number

  constructor(host: Host<ApTypes>, disk: ApDisk, setup: ApNodeSetup) {
    const { nodes, runId, partBytes } = setup
    this.#host = host
    this.#setup = setup
    this.#members = Array.from({ length: nodes }, (_, node) => String(node))
    const firstTransfer = (host.seed >>> 0) * 2 ** 20
    const member = String(host.node)
    this.#antiEntropy = new AntiEntropy({ member, runId, machine: this.machine, firstTransfer, partBytes })
    if (disk.chunks) load(this.machine, disk.chunks)
    for (const data of disk.commands)
      this.machine.apply({ data }, { applied: (ticket, result) => result && setup.applied(ticket, result) })
    this.#applied = disk.length
  }

  /** The value of a counter or a numeric register, or the size of a set or map, in this node's own state. */
  count(crdt: ApType): number {
    if (crdt === 'set' || crdt === 'map')
      return this.machine.list(crdt, crdt, { prefix: '', after: '', limit: Number.POSITIVE_INFINITY }).records
        .length
    return Number(this.valueAt(crdt, '') ?? 0)
  }

  valueAt(crdt: ApType, key: string): string | undefined {
    return this.machine.get(crdt, crdt, key).records[0]?.value
  }

  tick(): void {
    this.#antiEntropy.step({ type: 'tick', nowMs: this.#host.monotonicMs, members: this.#members }, this)
  }

  receive(from: number, sent: ApMessage): void {
    if (sent.type === 'Delta' && sent.isFull) this.#setup.saw('full transfer')
    if (sent.type === 'Delta' && sent.part > 0) this.#setup.saw('transfer in parts')
    const message = sent.type === 'Heartbeat' ? sent : decodeApMessage(encodeApMessage(sent))
    this.#antiEntropy.step(
      { type: 'message', nowMs: this.#host.monotonicMs, from: String(from), message },
      this,
    )
  }

  request(request: number, operation: ApOperation): void {
    if (operation.f === 'count') {
      const { vector } = this.machine.state
      this.#host.answer(request, 'executed', { value: this.count(operation.crdt), vector })
      return
    }
    const { crdt, key, value } =
      operation.f === 'update'
        ? operation
        : ({ crdt: 'register', key: '', value: String(this.count('register') + 1) } as const)
    const replica = this.#antiEntropy.replicaId
    const { wallMs } = this.#host
    this.#persist(request, {
      type: 'update',
      replica,
      set: crdt,
      crdt,
      key,
      value,
      wallMs,
      convergeMs: 5_000,
    })
  }

  written(write: number): void {
    const data = this.#writing.get(write)
    if (data === undefined) return
    this.#writing.delete(write)
    this.#applied++
    this.machine.apply({ data }, { applied: (ticket, result) => this.#onApplied(ticket, result) })
    if (this.#applied % this.#setup.snapshotAfter === 0)
      this.#host.persist(++this.#writes, {
        type: 'snapshot',
        chunks: snapshotOf(this.machine),
        applied: this.#applied,
      })
  }

  send(to: string, message: ApMessage): void {
    this.#host.send(Number(to), message)
  }

  commit(id: number, command: ApCommand): void {
    this.#persist(MERGE_TICKETS + id, command)
  }

  /** A server stops here, for the sake of its replicated logs. The model has none, and must converge. */
  rolledBack(): void {
    this.#setup.rolledBack()
  }

  #persist(ticket: number, command: ApCommand): void {
    const writer = new ByteWriter()
    writeApCommand(writer, ticket, command)
    this.#writing.set(++this.#writes, writer.view())
    this.#host.persist(this.#writes, { type: 'command', data: writer.view() })
  }

  #onApplied(ticket: number, result: ApResult | undefined): void {
    const nowMs = this.#host.monotonicMs
    if (result === undefined)
      this.#antiEntropy.step({ type: 'committed', nowMs, id: ticket - MERGE_TICKETS, isApplied: true }, this)
    else {
      this.#setup.applied(ticket, result)
      this.#host.answer(ticket, 'executed', result)
      this.#antiEntropy.step({ type: 'updated', nowMs }, this)
    }
  }
}
