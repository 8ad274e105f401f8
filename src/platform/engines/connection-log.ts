import { describeError, isFenbuError } from '../base/index.ts'
import { log, logOrWarn } from '../telemetry/index.ts'
import { loginRefusalOf } from './access-problem.ts'

/**
 * Logs the state of one connection or pool: a failed first attempt, each outage, each kind of refused login,
 * and the end of any of these. A client may report every attempt, because repetitions are left out.
 */
export class ConnectionLog {
  /** The error for which the first connection or a login has failed, until there is a connection. */
  problem: Error | undefined
  readonly #fields: { readonly engine: string; readonly url: string }
  #state: 'new' | 'up' | 'down' = 'new'
  /** The refusals that were logged since the last connection. */
  readonly #logged = new Set<string>()
  /** Never cleared, because an engine that accepts some requests and refuses others would flood stderr. */
  readonly #warned = new Set<string>()

  /** `url` must not contain credentials. */
  constructor(engine: string, url: string) {
    this.#fields = { engine, url }
  }

  get isUp(): boolean {
    return this.#state === 'up'
  }

  /** `problem`, if it is a refused login or certificate. */
  get refusal(): Error | undefined {
    return this.#logged.size > 0 ? this.problem : undefined
  }

  connected(): void {
    if (this.isUp) return
    const wasDown = this.#state === 'down'
    this.#state = 'up'
    this.problem = undefined
    this.#logged.clear()
    if (wasDown) log('connection.restored', this.#fields)
  }

  lost(error?: unknown): void {
    if (!this.isUp) return
    this.#state = 'down'
    log('connection.lost', { ...this.#fields, error })
  }

  /** Reports a failed attempt to connect, or a failed request of a client that connects by itself. */
  failed(error: unknown): void {
    if (!(error instanceof Error)) return
    const refusal = loginRefusalOf(error)
    if (refusal !== undefined) this.#refused(refusal, error)
    // An engine that refuses a request for another reason has accepted the login.
    else if (isFenbuError(error, 'ENGINE_REFUSED')) this.connected()
    else if (this.#state === 'new') {
      this.#state = 'down'
      this.problem = error
      log('connection.failed', { ...this.#fields, error })
    }
  }

  #refused(refusal: string, error: Error): void {
    this.#state = 'down'
    this.problem = error
    if (this.#logged.has(refusal)) return
    this.#logged.add(refusal)

    const fields = { ...this.#fields, error }
    if (this.#warned.has(refusal)) {
      log('connection.failed', fields)
      return
    }

    // Only an operator can end a refusal, so it must not go unnoticed in a process without a logger.
    this.#warned.add(refusal)
    const problem = `cannot connect to ${this.#fields.url}: ${describeError(error)}`
    logOrWarn('connection.failed', fields, { problem, type: 'FenbuConnection' })
  }
}
