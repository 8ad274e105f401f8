import {
  type CommitWrite,
  type Coordinator,
  type CoordinatorInput,
  type CoordinatorOutput,
  type CoordinatorRecord,
  type TransactionEnd,
  type TransactionId,
  type TwoPhaseMessage,
  twoPhaseCommit,
} from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId, RequestId, WriteId } from '../../../src/protocols/consensus/index.ts'
import { COORDINATOR_TIMES } from '../atomic-commit/commit-cluster.ts'
import { type Answer, FileTransaction, type Work } from './file-transaction.ts'
import type { Lifetime } from './lifetime.ts'
import type { OpenFile } from './open-file.ts'
import { withDecision } from './tables.ts'

const NO_WORK = new Uint8Array(0)

/** Connects the production coordinator core to the production file participants. */
export class FileCoordinator implements CoordinatorOutput<TwoPhaseMessage> {
  readonly #name: string
  readonly #lifetime: Lifetime
  readonly #files: readonly OpenFile[]
  readonly #log: OpenFile
  readonly #core: Coordinator<TwoPhaseMessage>
  /** Inputs caused by outputs, queued because a core is not reentrant. */
  readonly #inputs: CoordinatorInput<TwoPhaseMessage>[] = []
  /** By request. */
  readonly #works: Work[] = []
  readonly #begun = new Map<TransactionId, FileTransaction>()
  #held: (readonly [WriteId, NodeId, TwoPhaseMessage])[] = []
  #lastWritten = 0

  /** The caller must have synced `log`. */
  constructor(name: string, lifetime: Lifetime, files: readonly OpenFile[], log: OpenFile) {
    this.#name = name
    this.#lifetime = lifetime
    this.#files = files
    this.#log = log
    const records = log.committed.tables.decisions
    this.#core = twoPhaseCommit.coordinator({ id: name as NodeId, records, options: COORDINATOR_TIMES })
  }

  get isFinished(): boolean {
    const { undecided, unacknowledged } = this.#core.status()
    return undecided.length + unacknowledged.length === 0
  }

  run(work: Work): void {
    this.#step({ type: 'begin', request: (this.#works.push(work) - 1) as RequestId, nowMs: this.#nowMs })
  }

  /** Advances time, and inquires about every branch prepared for this coordinator. */
  tick(): void {
    this.#step({ type: 'tick', nowMs: this.#nowMs })
    this.#files.forEach(({ committed }, file) => {
      const transaction = committed.prepared?.gid as TransactionId | undefined
      if (transaction?.startsWith(this.#name))
        this.#receive(file, { type: 'inquire', transaction, incarnation: 1 })
    })
  }

  persist({ id, records, forced }: CommitWrite<CoordinatorRecord>): void {
    const log = this.#log
    const write = () => log.update((tables) => records.reduce(withDecision, tables))
    const reject = (): void => this.#lifetime.die()
    if (forced) log.participant.change(write, { resolve: () => this.#written(id), reject })
    else log.participant.retryWhileBusy(write, { resolve() {}, reject })
  }

  sendNow(to: NodeId, { type, transaction }: TwoPhaseMessage): void {
    const file = Number(to)
    if (type === 'prepare')
      this.#begun.get(transaction)!.prepare(file, (answer) => this.#answered(file, transaction, answer))
    else this.#end(file, transaction, type === 'commit' ? 'commit' : 'rollback')
  }

  sendAfter(write: WriteId, to: NodeId, message: TwoPhaseMessage): void {
    if (write <= this.#lastWritten) this.sendNow(to, message)
    else this.#held.push([write, to, message])
  }

  begun(request: RequestId, transaction: TransactionId): void {
    const work = this.#works[request]!
    const begun = new FileTransaction(transaction, work, this.#lifetime, this.#files)
    this.#begun.set(transaction, begun)
    begun.perform((isDone) => {
      const branches = work.files.map((file) => ({
        node: String(file) as NodeId,
        incarnation: 1,
        work: NO_WORK,
      }))
      this.#step(
        isDone
          ? { type: 'commit', transaction, branches, nowMs: this.#nowMs }
          : { type: 'abort', transaction },
      )
    })
  }

  rejected(request: RequestId): void {
    this.#works[request]!.ended(false)
  }

  outcome(transaction: TransactionId, end: TransactionEnd): void {
    this.#begun.get(transaction)?.ended(end)
  }

  dropped(): void {}

  trace(): void {}

  get #nowMs(): number {
    return this.#lifetime.machine.host.monotonicMs
  }

  /** Applies a decision to a file. On a failure the coordinator sends it again. */
  #end(file: number, gid: TransactionId, decision: 'commit' | 'rollback'): void {
    const { participant } = this.#files[file]!
    const begun = this.#begun.get(gid)
    const leave = (): void => begun?.leave(file)
    const kept = (): void => {
      if (decision === 'commit') this.#answered(file, gid, 'acknowledge')
    }
    participant.complete(gid, decision, {
      resolve: (wasThere) => {
        if (wasThere && !begun) this.#lifetime.saw(`${decision} by recovery`)
        if (!wasThere && decision === 'commit') this.#lifetime.saw('commit resent')
        leave()
        participant.syncDecision(decision, { resolve: kept, reject: leave })
      },
      reject: leave,
    })
  }

  #written(id: WriteId): void {
    const held = this.#held
    this.#lastWritten = id
    this.#held = []
    this.#step({ type: 'written', id })
    for (const envelope of held) this.sendAfter(...envelope)
  }

  #answered(file: number, transaction: TransactionId, type: Answer): void {
    if (type === 'yes' || type === 'acknowledge') this.#receive(file, { type, transaction, claim: 'durable' })
    else this.#receive(file, { type, transaction })
  }

  #receive(file: number, message: TwoPhaseMessage): void {
    this.#step({ type: 'message', from: String(file) as NodeId, nowMs: this.#nowMs, message })
  }

  #step(input: CoordinatorInput<TwoPhaseMessage>): void {
    const inputs = this.#inputs
    if (inputs.push(input) > 1) return
    for (; inputs.length > 0; inputs.shift()) this.#core.step(inputs[0]!, this)
  }
}
