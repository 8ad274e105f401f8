import { assert, type Clock, type Outcome } from '../../../src/platform/base/index.ts'
import type { HistoryEvent, HistoryValue } from './history-event.ts'

/** Records the invocations and responses of concurrent clients, in order. */
export class History {
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #events: HistoryEvent[] = []
  #processes = 0

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock
  }

  get events(): readonly HistoryEvent[] {
    return this.#events
  }

  /** Creates a sequential client. Use one for each concurrent operation. */
  client(): HistoryClient {
    return new HistoryClient(
      () => this.#processes++,
      (event) => {
        const time = Math.round(this.#clock.monotonicMs() * 1e6)
        this.#events.push({ ...event, time, index: this.#events.length })
      },
    )
  }
}

export class HistoryClient {
  readonly #newProcess: () => number
  readonly #record: (event: Omit<HistoryEvent, 'time' | 'index'>) => void
  #process: number
  #running: { readonly f: string; readonly key: string | null } | undefined

  /** @internal */
  constructor(newProcess: () => number, record: (event: Omit<HistoryEvent, 'time' | 'index'>) => void) {
    this.#newProcess = newProcess
    this.#record = record
    this.#process = newProcess()
  }

  get isBusy(): boolean {
    return this.#running !== undefined
  }

  /** Records an invocation. Call it before sending the request. */
  invoke(f: string, key: string | null, value: HistoryValue = null): void {
    assert(
      this.#running === undefined,
      `a client does one thing at a time, not ${f} during ${this.#running?.f}`,
    )
    this.#running = { f, key }
    this.#record({ process: this.#process, type: 'invoke', f, key, value })
  }

  /** Records a successful result. */
  returned(result: HistoryValue = null): void {
    this.#end('ok', result)
  }

  /** Records a failure. `outcome`, as in `FenbuError`, determines whether the operation may still have happened. */
  failed(outcome: Outcome, reason: HistoryValue = null): void {
    this.#end(outcome === 'not-executed' ? 'fail' : 'info', reason)
    if (outcome !== 'not-executed') this.#process = this.#newProcess()
  }

  #end(type: 'ok' | 'fail' | 'info', value: HistoryValue): void {
    assert(this.#running !== undefined, `a client has a pending operation to complete (${type})`)
    const { f, key } = this.#running
    this.#running = undefined
    this.#record({ process: this.#process, type, f, key, value })
  }
}
