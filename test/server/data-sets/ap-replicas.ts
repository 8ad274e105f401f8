import { load, snapshotOf } from '../../../sim/models/data-sets/snapshots.ts'
import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import type { ApType } from '../../../src/protocols/data-sets/index.ts'
import {
  AntiEntropy,
  type AntiEntropyInput,
  type ApCommand,
  ApMachine,
  type ApMessage,
  writeApCommand,
} from '../../../src/server/data-sets/core/index.ts'

function applyAp(machine: ApMachine, command: ApCommand): void {
  const entry = new ByteWriter()
  writeApCommand(entry, 1, command)
  machine.apply({ data: entry.view() }, { applied: () => undefined })
}

/** Replicas of the pure core, on a network that delivers in order unless a replica is isolated. */
export class ApReplicas {
  readonly machines: Record<string, ApMachine> = {}
  readonly protocols: Record<string, AntiEntropy> = {}
  readonly isolated = new Set<string>()
  readonly sent: ApMessage[] = []
  readonly rolledBack: string[] = []
  members: string[]
  nowMs = 0
  #starts = 0
  readonly #pending: (() => void)[] = []

  constructor(...members: string[]) {
    this.members = members
    for (const member of members) this.start(member)
    this.run(500)
  }

  /** A copy of a member's disk. */
  copyOf(member: string): ApMachine {
    const copy = new ApMachine()
    load(copy, snapshotOf(this.machines[member]!))
    return copy
  }

  /** Starts a member, by default with an empty disk. */
  start(member: string, machine = new ApMachine()): void {
    const runId = `${member}.${++this.#starts}`
    this.machines[member] = machine
    this.protocols[member] = new AntiEntropy({ member, runId, machine, firstTransfer: this.nowMs * 1_000 })
  }

  write(member: string, crdt: ApType, key: string, value: string, wallMs = this.nowMs): void {
    const write = {
      replica: this.protocols[member]!.replicaId,
      set: 's',
      crdt,
      key,
      value,
      wallMs,
      convergeMs: 1_000,
    }
    applyAp(this.machines[member]!, { type: 'update', ...write })
    this.#step(member, { type: 'updated', nowMs: this.nowMs })
  }

  /** The value of a key on each replica. */
  values(crdt: ApType, key: string): (string | undefined)[] {
    return Object.values(this.machines).map((machine) => machine.get('s', crdt, key).records[0]?.value)
  }

  tombstones(): number[] {
    return Object.values(this.machines).map(({ state }) => state.tombstones.size)
  }

  /** Runs up to `steps` pending deliveries and writes. */
  deliver(steps = Number.POSITIVE_INFINITY): void {
    for (let step = 0; step < steps && this.#pending.length > 0; step++) this.#pending.shift()!()
  }

  tick(member: string): void {
    this.#step(member, { type: 'tick', nowMs: this.nowMs, members: this.members })
  }

  run(forMs = 2_000): void {
    for (const untilMs = this.nowMs + forMs; this.nowMs < untilMs; this.nowMs += 250) {
      for (const member of Object.keys(this.machines)) this.tick(member)
      this.deliver()
    }
  }

  #step(member: string, input: AntiEntropyInput): void {
    const { nowMs } = this
    this.protocols[member]!.step(input, {
      send: (to, message) => {
        if (this.isolated.has(member) || this.isolated.has(to)) return
        this.sent.push(message)
        this.#pending.push(() => this.#step(to, { type: 'message', nowMs, from: member, message }))
      },
      commit: (id, command) =>
        void this.#pending.push(() => {
          applyAp(this.machines[member]!, command)
          this.#step(member, { type: 'committed', nowMs, id, isApplied: true })
        }),
      rolledBack: () => void this.rolledBack.push(member),
    })
  }
}
