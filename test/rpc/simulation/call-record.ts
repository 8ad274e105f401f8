import { isFenbuError } from '../../../src/platform/base/index.ts'
import type { CallPlan } from './plan.ts'

/** One time that the handler of a call began. */
export interface HandlerRun {
  readonly server: number
  /** Messages that it was given, and those that it handed out. */
  taken: number
  sent: number
  /** The stream of its caller ended for it. */
  sawEnd: boolean
  /** The code of its abort reason. */
  abortCode: string | undefined
  /** How it ended by itself; undefined while it runs, or where it was stopped. */
  end: 'answered' | 'failed' | 'stopped' | undefined
}

/** The outcome of a call, as its caller sees it. */
export type CallEnd =
  | { readonly type: 'answered' | 'read to the end' | 'left early' }
  | { readonly type: 'failed'; readonly error: unknown }

/** Errors that only a bug in the code under test can cause in these runs. */
const BUGS = [
  'RPC_PROTOCOL_VIOLATION',
  'RPC_FRAME_INVALID',
  'RPC_PREFACE_INVALID',
  'HOST_INTERNAL',
  'RPC_BODY_INVALID',
]

/** The recorded events of one call. */
export class CallRecord {
  readonly plan: CallPlan
  readonly runs: HandlerRun[] = []
  readonly abort: AbortController = new AbortController()
  readonly abortReason: Error = new Error('the caller changed its mind')
  readonly sourceFailure: Error = new Error('the source of the caller failed')
  startedMs = 0
  /** The client was closed before it was made. */
  refused = false
  /** Its frame was handed to a socket. */
  setOut = false
  endedMs: number | undefined
  end: CallEnd | undefined
  /** Messages that the caller read, and those that its source handed out. */
  received = 0
  sourced = 0
  sourceEnded = false
  /** The run whose messages were read. */
  readFrom: number | undefined
  /** Generators of both sides that began, and that ran to their `finally`. */
  opened = 0
  closed = 0

  constructor(plan: CallPlan) {
    this.plan = plan
  }

  /** Returns the violations found after the run. */
  problems(): string[] {
    const { plan, runs, end } = this
    const found: string[] = []
    const wrong = (what: string): void => void found.push(`call ${plan.id} (${plan.kind}): ${what}`)
    if (end === undefined || this.endedMs === undefined) {
      wrong('never settled')
      return found
    }
    const limitMs = this.#limitMs()
    if (this.endedMs - this.startedMs > limitMs)
      wrong(`settled after ${this.endedMs - this.startedMs} ms; its time was ${limitMs}`)
    if (!plan.idempotent && runs.length > 1) wrong(`ran ${runs.length} times and is not idempotent`)
    if (this.opened !== this.closed) wrong(`${this.opened} sources were begun and ${this.closed} ended`)
    if (end.type === 'failed') this.#failureProblems(end.error, wrong)
    else if (end.type !== 'left early' && runs.length === 0) wrong('was answered and never ran')
    if (end.type === 'read to the end') this.#wholeStream(wrong)
    for (const run of runs) {
      if (run.taken > this.sourced) wrong(`was given ${run.taken} messages of ${this.sourced}`)
      if (run.sawEnd && (!this.sourceEnded || run.taken !== this.sourced))
        wrong(
          `saw the end after ${run.taken} of ${this.sourced} messages of a source that had${this.sourceEnded ? '' : ' not'} ended`,
        )
    }
    return found
  }

  #limitMs(): number {
    const { kind, timeoutMs, streamTimeoutMs, readerPauseMs } = this.plan
    // A deadline fires up to two ticks late.
    const lateMs = 20
    if (kind === 'unary') return timeoutMs + lateMs
    // A stream has two deadlines in sequence. The reader sees the second only when it reads on.
    return timeoutMs + streamTimeoutMs + 2 * lateMs + (this.received + 1) * readerPauseMs
  }

  #failureProblems(error: unknown, wrong: (what: string) => void): void {
    const { plan, runs } = this
    if (error === this.abortReason) {
      if (plan.abortAfterMs === undefined) wrong('was aborted without a cause')
      return
    }
    if (error === this.sourceFailure) {
      if (plan.sourceFailsAfter === undefined) wrong('failed by a source that did not')
      return
    }
    if (!isFenbuError(error)) {
      wrong(`failed with ${String(error)}`)
      return
    }
    const { code, outcome } = error
    const bug = codesOf(error).find((each) => BUGS.includes(each))
    if (bug !== undefined) wrong(`failed with ${bug}: ${error.message}`)
    if (outcome === 'not-executed' && runs.length > 0) wrong(`${code} says not-executed, and it ran`)
    if (code === 'RPC_CONNECTION_LOST' && !this.setOut && plan.argsBytes < 60_000)
      wrong(`${code} with the outcome ${outcome}, and it never left the client`)
    if (outcome === 'executed' && runs.length === 0) wrong(`${code} says executed, and it never ran`)
    if (code !== 'SIM_FAILED' && code !== 'RPC_INTERNAL') return
    const failed = runs.find((run) => run.end === 'failed')
    if (failed === undefined) wrong(`${code} though its handler did not fail`)
    else if (this.received !== failed.sent)
      wrong(`failed with ${code} after ${this.received} of ${failed.sent} messages`)
  }

  #wholeStream(wrong: (what: string) => void): void {
    const whole = this.runs.some((each) => each.end === 'answered' && each.sent === this.received)
    if (!whole)
      wrong(
        `ended after ${this.received} messages; its handlers sent ${this.runs.map((each) => `${each.sent} (${each.end})`)}`,
      )
  }
}

function codesOf(error: unknown): string[] {
  const codes: string[] = []
  for (let at = error; isFenbuError(at); at = at.cause) codes.push(at.code)
  return codes
}
