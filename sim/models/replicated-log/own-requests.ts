import type { Outcome } from '../../../src/platform/base/index.ts'
import type { Message } from '../../../src/protocols/consensus/index.ts'
import type { Host } from '../../simulator/index.ts'
import { hostWith } from '../host-with.ts'
import type { LogTypes } from './log-types.ts'

/** First internal request number; clients' numbers start at 0. */
const FIRST = 2 ** 40

type Ended = (outcome: Outcome, value: unknown) => void

/** A node's internal requests to its own log. Their answers do not reach clients. */
export class OwnRequests {
  readonly #asked = new Map<number, Ended>()
  /** Answers received since the last `poll`. */
  readonly #ends: (() => void)[] = []
  #next = FIRST

  /** Registers a callback and returns the request number to use. */
  add(ended: Ended): number {
    const request = this.#next++
    this.#asked.set(request, ended)
    return request
  }

  /**
   * Runs the callbacks of answered requests and returns true if there were any. They run outside the log's step, since
   * they may make new requests.
   */
  poll(): boolean {
    const hasInput = this.#ends.length > 0
    for (let end = this.#ends.shift(); end; end = this.#ends.shift()) end()
    return hasInput
  }

  /** The host to give to the log, which intercepts the internal answers. */
  hostOfLog<M extends Message>(host: Host): Host<LogTypes<M>> {
    return hostWith<LogTypes<M>>(host, {
      send: (to, message) => host.send(to, message),
      sendAfter: (write, to, message) => host.sendAfter(write, to, message),
      persist: (write, unit) => host.persist(write, unit),
      answer: (request, outcome, value) => {
        const ended = this.#asked.get(request)
        if (ended) this.#ends.push(() => ended(outcome, value))
        else host.answer(request, outcome, value)
        this.#asked.delete(request)
      },
    })
  }
}
