import {
  checkFunction,
  checkKnownOptions,
  type Timers,
  wholeNumberOption,
  withTimeout,
} from '../platform/base/index.ts'
import type { ChannelClient } from './admin/channel-client.ts'
import type { DeadLetterCall } from './admin/dead-letter-operations.ts'
import { closedError } from './connection/recovering-connection.ts'
import type { DeadLetterMethods } from './dead-letters.ts'
import type { MessageFormat } from './messages/message-format.ts'

type Operations = typeof import('./admin/dead-letter-operations.ts')

const READ_DEFAULT = 100
const READ_MAX = 10_000
/** Time for which `close` lets an interrupted call wait for its confirms, in ms. */
const CLOSE_MS = 2_000

/**
 * The calls of `DeadLetterMethods` in one client. Each has clients of its own: their close returns whatever messages a failed
 * call still holds, and a blocked copy holds up neither its acknowledgements nor the application's channels.
 */
export class DeadLetterCalls {
  readonly #connect: () => ChannelClient
  readonly #timers: Timers
  /** By queue: the end of its last call. A concurrent one would miss the dead letters that the other holds. */
  readonly #lastCalls = new Map<string, Promise<unknown>>()
  readonly #clients = new Set<ChannelClient>()
  readonly #closed = new AbortController()

  constructor(connect: () => ChannelClient, timers: Timers) {
    this.#connect = connect
    this.#timers = timers
  }

  methodsOf<Body>(queue: string, format: MessageFormat): DeadLetterMethods<Body> {
    return {
      deadLetters: async (options = {}) => {
        checkKnownOptions('deadLetters', options, ['limit'])
        const limit = wholeNumberOption('deadLetters', 'limit', options.limit, READ_DEFAULT, 1, READ_MAX)
        return await this.#inTurn(queue, format, ({ read }, call) => read<Body>(call, limit))
      },

      replayDead: async (options = {}) => {
        checkKnownOptions('replayDead', options, ['where', 'limit'])
        const { where } = options
        if (where !== undefined) checkFunction('replayDead', 'where', where)
        const all = Number.MAX_SAFE_INTEGER
        const limit = wholeNumberOption('replayDead', 'limit', options.limit, all, 1, all)
        return await this.#inTurn(queue, format, ({ transfer }, call) =>
          transfer(call, 'replayed', where, limit),
        )
      },

      dropDead: async (options = {}) => {
        checkKnownOptions('dropDead', options, ['where'])
        const { where } = options
        // A filter that is undefined by mistake must not delete everything.
        if ('where' in options) checkFunction('dropDead', 'where', where)
        return await this.#inTurn(queue, format, ({ transfer }, call) => transfer(call, 'dropped', where))
      },
    }
  }

  /** Interrupts the calls, which reject with `MQ_CLOSED`. */
  async close(): Promise<void> {
    this.#closed.abort(closedError())
    if (this.#lastCalls.size === 0) return

    await withTimeout<unknown>(this.#timers, CLOSE_MS, Promise.all(this.#lastCalls.values()), () => {})
    await Promise.all([...this.#clients].map((client) => client.close()))
  }

  #inTurn<Result>(
    queue: string,
    format: MessageFormat,
    work: (operations: Operations, call: DeadLetterCall) => Promise<Result>,
  ): Promise<Result> {
    const { signal } = this.#closed
    const run = async (): Promise<Result> => {
      const { read, transfer } = await import('./admin/dead-letter-operations.ts')
      signal.throwIfAborted()

      const source = this.#connect()
      const target = this.#connect()
      this.#clients.add(source).add(target)
      try {
        return await work({ read, transfer }, { source, target, queue, format, signal })
      } finally {
        await Promise.all([source.close(), target.close()])
        this.#clients.delete(source)
        this.#clients.delete(target)
      }
    }

    const result = this.#lastCalls.get(queue)?.then(run) ?? run()
    const ended = Promise.allSettled([result]).then(() => {
      if (this.#lastCalls.get(queue) === ended) this.#lastCalls.delete(queue)
    })
    this.#lastCalls.set(queue, ended)
    return result
  }
}
