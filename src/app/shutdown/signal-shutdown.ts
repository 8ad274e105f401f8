import { constants } from 'node:os'
import { runDetached } from '../../platform/async-context/index.ts'
import {
  checkFunction,
  checkKnownOptions,
  describeError,
  invalidOption,
  sleep,
  TIMER_MS_MAX,
  textsOption,
  wholeNumberOption,
  withTimeout,
} from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { closeAll } from './close-all.ts'

export interface CloseOnSignalOptions {
  /** Default SIGTERM and SIGINT. */
  readonly signals?: readonly string[]
  /**
   * Time between the signal and the drain, in ms, in which `health().ready` is false but work is still accepted, so that
   * a load balancer can stop sending it. Default 0.
   */
  readonly delayMs?: number
  /**
   * Time after the delay at which the process ends even if the shutdown has not, in ms. Default 60,000, or 10,000 more than
   * `drainTimeoutMs` of `connect` if that is longer.
   */
  readonly timeoutMs?: number
  /** Runs together with the drain, within the drain time and while the application is still usable: close the HTTP server here. */
  readonly onDrain?: () => unknown
  /** Runs after the application has closed: close the database pools here. */
  readonly onClosed?: () => unknown
}

interface Closable {
  drain(): Promise<void>
  close(): Promise<void>
}

const TIMEOUT_MS_DEFAULT = 60_000
/** Time that the default timeout leaves for closing after the drain time, in ms. */
const CLOSING_MS = 10_000
/** A process group gets Ctrl-C, and a parent such as `node --watch` or npm forwards it: it arrives twice within this time, in ms. */
const FORWARDED_MS = 1_000
const WHERE = 'closeOnSignal'

/** The shutdowns in progress. The last one to finish ends the process. */
const running = new Set<SignalShutdown>()

/** Implements `app.closeOnSignal`. */
export class SignalShutdown {
  readonly #app: Closable
  readonly #options: CloseOnSignalOptions
  readonly #signals: readonly string[]
  readonly #delayMs: number
  readonly #timeoutMs: number
  readonly #drainTimeoutMs: number | undefined
  #first: { readonly signal: NodeJS.Signals; readonly atMs: number } | undefined

  constructor(app: Closable, drainTimeoutMs: number | undefined, options: CloseOnSignalOptions = {}) {
    checkKnownOptions(WHERE, options, ['signals', 'delayMs', 'timeoutMs', 'onDrain', 'onClosed'])
    for (const name of ['onDrain', 'onClosed'] as const)
      if (options[name] !== undefined) checkFunction(WHERE, name, options[name])
    this.#signals = textsOption(WHERE, 'signals', options.signals, ['SIGTERM', 'SIGINT'])
    if (!this.#signals.every((name) => name in constants.signals && !/KILL|STOP/.test(name)))
      throw invalidOption(WHERE, 'signals', options.signals, 'signals that can be handled, such as SIGTERM')
    this.#delayMs = wholeNumberOption(WHERE, 'delayMs', options.delayMs, 0, 0, TIMER_MS_MAX)
    this.#timeoutMs = wholeNumberOption(
      WHERE,
      'timeoutMs',
      options.timeoutMs,
      Math.min(Math.max(TIMEOUT_MS_DEFAULT, (drainTimeoutMs ?? 0) + CLOSING_MS), TIMER_MS_MAX),
      1,
      TIMER_MS_MAX,
    )
    this.#drainTimeoutMs = drainTimeoutMs
    this.#app = app
    this.#options = options
    for (const signal of this.#signals) process.on(signal, this.#onSignal)
  }

  get hasBegun(): boolean {
    return this.#first !== undefined
  }

  /** Removes the signal handlers, unless a signal has arrived. */
  cancel(): void {
    if (!this.hasBegun) for (const signal of this.#signals) process.off(signal, this.#onSignal)
  }

  readonly #onSignal = (signal: NodeJS.Signals): void => {
    const atMs = performance.now()
    if (this.#first === undefined) {
      this.#first = { signal, atMs }
      void runDetached(() => this.#shutDown())
    } else if (signal !== this.#first.signal || atMs - this.#first.atMs >= FORWARDED_MS)
      process.exit(128 + constants.signals[signal])
  }

  async #shutDown(): Promise<void> {
    running.add(this)
    if (this.#delayMs > 0) await sleep(nodeTimers, this.#delayMs)
    const timer = nodeTimers.after(this.#timeoutMs, () => {
      report(`it did not finish within ${this.#timeoutMs} ms (timeoutMs of ${WHERE})`)
      process.exit()
    })
    const { onClosed } = this.#options
    const draining = [() => this.#app.drain(), () => this.#runOnDrain()].map((step) => closeAll([step]))
    const failures = [
      ...(await Promise.all(draining)).flat(),
      ...(await closeAll([() => this.#app.close(), async () => onClosed?.()])),
    ]
    timer.cancel()
    for (const failure of new Set(failures)) report(describeError(failure))
    running.delete(this)
    if (running.size === 0) process.exit()
  }

  async #runOnDrain(): Promise<void> {
    const { onDrain } = this.#options
    const limitMs = this.#drainTimeoutMs
    const work = Promise.resolve(onDrain?.())
    if (limitMs === undefined) await work
    else
      await withTimeout(nodeTimers, limitMs, work, () =>
        report(`onDrain did not finish within ${limitMs} ms (drainTimeoutMs of connect)`),
      )
  }
}

/** Writes to standard error, because the process ends before a warning or a logger's buffer would be written. */
function report(problem: string): void {
  process.stderr.write(`fenbu: the shutdown failed: ${problem}\n`)
  process.exitCode = 1
}
