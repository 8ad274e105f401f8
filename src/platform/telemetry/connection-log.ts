import { log } from './log.ts'

/** Logs each outage of one connection once, and its end. Failures before the first connection are not outages. */
export class ConnectionLog {
  readonly #fields: { readonly engine: string; readonly url: string }
  #state: 'new' | 'up' | 'down' = 'new'

  /** `url` must not contain credentials. */
  constructor(engine: string, url: string) {
    this.#fields = { engine, url }
  }

  connected(): void {
    if (this.#state === 'down') log('connection.restored', this.#fields)
    this.#state = 'up'
  }

  lost(error?: unknown): void {
    if (this.#state !== 'up') return
    this.#state = 'down'
    log('connection.lost', { ...this.#fields, error })
  }
}
