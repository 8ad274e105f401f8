import { barrierOpsOf, barrierVerdict, messageOpsOf, messageVerdict } from '../../../src/inbox/core/index.ts'
import { between, chance, type Host, type RandomSource, type Run } from '../../simulator/index.ts'
import type { BarrierCall } from './barrier-call.ts'
import { type BarrierTable, rowOf } from './barrier-table.ts'
import { type BarrierAnswer, type BarrierTypes, RETENTION_MS } from './barrier-types.ts'

/** The service names only the members that it uses, so that the model of workflows can run it too. */
type ServiceHost = Pick<Host<BarrierTypes>, 'after' | 'persist' | 'send'>
type ServiceRun = Pick<Run<BarrierTypes>, 'nowMs' | 'saw' | 'settings'>

interface Transaction {
  readonly from: number
  readonly call: BarrierCall
  /** Number of its barrier rows that it has inserted or found. */
  passed: number
  readonly added: string[]
  /** Transactions that are waiting for one of its rows. */
  readonly waiting: Transaction[]
}

/**
 * The production barrier on a simulated database with row locks. Calls are concurrent transactions, and inserting a row
 * that another one has inserted waits for that transaction to end.
 */
export class GuardedService {
  readonly #host: ServiceHost
  readonly #table: BarrierTable
  readonly #run: ServiceRun
  readonly #random: RandomSource
  readonly #locks = new Map<number, Transaction>()
  /** Callbacks of the pending writes, in order. */
  readonly #writing: (() => void)[] = []
  #writes = 0

  constructor(host: ServiceHost, table: BarrierTable, run: ServiceRun, random: RandomSource) {
    this.#host = host
    this.#table = table
    this.#run = run
    this.#random = random
  }

  get isAtWork(): boolean {
    return this.#locks.size > 0
  }

  called(from: number, call: BarrierCall): void {
    this.#goOn({ from, call, passed: 0, added: [], waiting: [] })
  }

  sweep(): void {
    this.#write({ type: 'sweep', beforeMs: this.#run.nowMs - RETENTION_MS }, () => {})
  }

  written(): void {
    this.#writing.shift()!()
  }

  #goOn(transaction: Transaction): void {
    const {
      call: { op },
      added,
    } = transaction
    if (op === 'message' || op === 'other message') {
      if (this.#add(transaction, messageOpsOf(op))) this.#obey(transaction, messageVerdict(added))
      return
    }
    const marks = barrierOpsOf(op)
    if (!this.#add(transaction, marks)) return
    const fresh = marks.filter((mark) => added.includes(mark))
    this.#obey(transaction, barrierVerdict(op, fresh))
  }

  /** False if it has to wait. */
  #add(transaction: Transaction, marks: readonly string[]): boolean {
    const { subject, op } = transaction.call
    for (; transaction.passed < marks.length; transaction.passed++) {
      const mark = marks[transaction.passed]!
      const row = rowOf(subject, mark)
      const holder = this.#locks.get(row)
      if (holder) {
        this.#run.saw(holder.call.op === op ? 'waited for a duplicate' : 'waited for another operation')
        holder.waiting.push(transaction)
        return false
      }
      if (this.#table.has(row)) continue
      this.#locks.set(row, transaction)
      transaction.added.push(mark)
    }
    return true
  }

  #obey(transaction: Transaction, verdict: BarrierAnswer['verdict']): void {
    if (verdict === 'do')
      this.#host.after(between(this.#random, 0, this.#run.settings.workMs), () => this.#worked(transaction))
    else if (verdict === 'skip' && transaction.added.length > 0) this.#commit(transaction, verdict)
    else this.#end(transaction, verdict)
  }

  #worked(transaction: Transaction): void {
    if (chance(this.#random, this.#run.settings.failing)) {
      if (transaction.waiting.length > 0) this.#run.saw('rolled back under a waiter')
      this.#end(transaction, 'failed')
    } else this.#commit(transaction, 'do')
  }

  #commit(transaction: Transaction, verdict: 'do' | 'skip'): void {
    const { call, added: marks } = transaction
    const commit = { type: 'commit', call, marks, isDone: verdict === 'do', atMs: this.#run.nowMs } as const
    this.#write(commit, () => this.#end(transaction, verdict))
  }

  #write(unit: BarrierTypes['unit'], then: () => void): void {
    this.#writing.push(then)
    this.#host.persist(++this.#writes, unit)
  }

  #end({ from, call, added, waiting }: Transaction, verdict: BarrierAnswer['verdict']): void {
    for (const mark of added) this.#locks.delete(rowOf(call.subject, mark))
    this.#host.send(from, { type: 'answer', call, verdict })
    for (const next of waiting) this.#goOn(next)
  }
}
