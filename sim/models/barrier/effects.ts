import type { Run } from '../../simulator/index.ts'
import type { BarrierCall, BarrierOp, Commit } from './barrier-call.ts'
import { type BarrierAnswer, RETENTION_MS } from './barrier-types.ts'

interface Subject {
  /** Time of its first commit. The barrier deduplicates for `RETENTION_MS` from then on. */
  readonly sinceMs: number
  readonly done: BarrierOp[]
  isCancelled: boolean
}

/** Records all committed work and checks its invariants, independently of the barrier rows. */
export class Effects {
  readonly #run: Pick<Run, 'saw' | 'violated' | 'nowMs'>
  readonly #subjects = new Map<number, Subject>()

  constructor(run: Pick<Run, 'saw' | 'violated' | 'nowMs'>) {
    this.#run = run
  }

  committed({ call, isDone, atMs }: Commit): void {
    const { op } = call
    const subject = this.#subjects.get(call.subject) ?? { sinceMs: atMs, done: [], isCancelled: false }
    this.#subjects.set(call.subject, subject)
    if (isDone) this.#worked(call, subject, atMs)
    else if (subject.done.length === 0) this.#run.saw('empty compensation')
    subject.isCancelled ||= op === 'cancel'
  }

  /** Checks that an answer matches the durable state. */
  answered({ call, verdict }: BarrierAnswer): void {
    if (verdict === 'failed') return
    const subject = this.#subjects.get(call.subject)
    if (subject === undefined) this.#violated('answers follow a commit', call)
    else if (verdict === 'do' || verdict === 'skip') {
      const isDone = subject.done.includes(call.op)
      const isNeedless =
        call.op === 'cancel' && (subject.done.length === 0 || isExpired(subject, this.#run.nowMs))
      if (!isDone && !isNeedless) this.#violated('what is acknowledged was done', call)
      if (isDone && verdict === 'skip') this.#run.saw('duplicate call')
    } else {
      this.#run.saw(verdict)
      if (!this.#mayRefuse(verdict, call.op, subject))
        this.#violated('nothing is refused without a reason', call)
    }
  }

  #worked(call: BarrierCall, subject: Subject, atMs: number): void {
    const { done, isCancelled } = subject
    const isEnd = call.op === 'confirm' || call.op === 'cancel'
    if (isEnd && !done.includes('action')) this.#violated('only what was done is ended', call)
    if (isCancelled || done.length > (isEnd ? 1 : 0)) {
      if (isExpired(subject, atMs)) this.#run.saw('done again after expiry')
      else this.#violated(isCancelled ? 'nothing is done after a cancel' : 'each is done once', call)
    }
    done.push(call.op)
  }

  #mayRefuse(verdict: 'too late' | 'forgotten' | 'reused', op: BarrierOp, subject: Subject): boolean {
    if (verdict === 'too late') return op === 'action'
    if (verdict === 'forgotten') return op === 'confirm' && isExpired(subject, this.#run.nowMs)
    return subject.done.some((other) => other !== op)
  }

  #violated(invariant: string, { op, subject }: BarrierCall): void {
    this.#run.violated(invariant, `${op} of ${subject}, after [${this.#subjects.get(subject)?.done ?? ''}]`)
  }
}

function isExpired({ sinceMs }: Subject, atMs: number): boolean {
  return sinceMs < atMs - RETENTION_MS
}
