import {
  boundedWait,
  checkOptions,
  describeProblem,
  FenbuError,
  SharedClosing,
  shownError,
} from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/internal.ts'
import { UserHook, warn } from '../../platform/telemetry/index.ts'
import { governanceError, type RuleBook } from '../core/index.ts'
import { warnOfPaddedNames } from './padded-names.ts'
import type { RuleReadyOptions, RuleSource, RulesInForce } from './rule-source.ts'

const LISTENER = new UserHook('a listener of rules.subscribe')

const READY_TIMEOUT_MS = 5_000

/** Base class of rule sources: holds the rules in force, the latest error and the listeners. */
export abstract class RuleHolder implements RuleSource {
  readonly name: string
  #current: RulesInForce | undefined
  #problem: FenbuError | undefined
  readonly #listeners = new Set<(source: RuleSource) => void>()
  readonly #closing = new SharedClosing()
  #closed = false

  constructor(name: string) {
    this.name = name
  }

  get current(): RulesInForce | undefined {
    return this.#current
  }

  get problem(): FenbuError | undefined {
    return this.#problem
  }

  protected get closed(): boolean {
    return this.#closed
  }

  subscribe(listener: (source: RuleSource) => void): () => void {
    // A wrapper of its own, so that the same function subscribed twice is called twice and removed once.
    const own = (source: RuleSource): void => listener(source)
    this.#listeners.add(own)
    return () => this.#listeners.delete(own)
  }

  async ready(options: RuleReadyOptions = {}): Promise<RulesInForce> {
    checkOptions('ready', options)
    const { signal, timeoutMs = READY_TIMEOUT_MS } = options
    const timedOut = (): FenbuError =>
      governanceError('GOVERNANCE_RULES_UNREACHABLE', `${this.name} gave no rules within ${timeoutMs} ms`)
    return await boundedWait(nodeTimers, { signal, timeoutMs, timedOut }, (resolve, reject) => {
      const check = (): void => {
        if (this.#current) resolve(this.#current)
        else if (this.#problem || this.#closed) reject(this.#problem ?? closedError(this.name))
      }
      check()
      return this.subscribe(check)
    })
  }

  close(): Promise<void> {
    return this.#closing.run(() => this.#close())
  }

  async #close(): Promise<void> {
    this.#closed = true
    await this.stop()
    this.#notify()
    this.#listeners.clear()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Ends the watching. */
  protected abstract stop(): Promise<void>

  /** Applies new rules, or keeps the old ones and records the error. */
  protected offer(version: number, book: () => RuleBook): void {
    try {
      this.#current = { version, book: book() }
      warnOfPaddedNames(this.#current.book, this.name)
      this.#problem = undefined
      this.#notify()
    } catch (error) {
      this.failed(error)
    }
  }

  /** Clears the problem when the source returns to the current rules. */
  protected unchanged(): void {
    if (this.#problem === undefined) return
    this.#problem = undefined
    this.#notify()
  }

  protected failed(error: unknown): void {
    const problem = error instanceof FenbuError ? error : unreadableError(this.name, error)
    if (this.#problem?.message === problem.message) return
    this.#problem = problem
    this.report(problem)
    this.#notify()
  }

  /** Logs a new problem. */
  protected report(problem: FenbuError): void {
    const effect = this.#current ? `version ${this.#current.version} stays in force` : 'no rules are in force'
    warn(`the ${this.name} cannot be used, so ${effect}: ${describeProblem(problem)}`, { type: 'FenbuRules' })
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) LISTENER.notify(listener, this)
  }
}

export function unreadableError(name: string, cause: unknown): FenbuError {
  return governanceError('GOVERNANCE_RULES_UNREACHABLE', `${name} cannot be read: ${shownError(cause)}`, {
    cause,
  })
}

export function closedError(name: string): FenbuError {
  return governanceError('GOVERNANCE_CLOSED', `${name} was closed`)
}
