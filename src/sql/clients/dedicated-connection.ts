import { runDetached } from '../../platform/async-context/index.ts'
import { abortable, Semaphore } from '../../platform/base/index.ts'
import { engineError } from '../../platform/engines/index.ts'
import { nodeTimers, peerTimers } from '../../platform/host/index.ts'
import { withMysqlIdleLimit } from '../connection/index.ts'
import { CHECKED_COMMIT } from './adapters/pg.ts'
import type { Connector } from './direct-connections.ts'
import type { Orm, Query, TransactionOptions } from './orm.ts'

export interface DedicatedOptions {
  readonly dialect: 'postgres' | 'mysql'
  /** Time limit of connecting, with the application's hooks, in ms. */
  readonly connectTimeoutMs: number
  /** Called when the connection has ended for any reason but `close`. */
  onLost(): void
  /** PostgreSQL: called for each notification on a channel to which the present connection listens. */
  onNotification(channel: string, payload: string): void
}

interface Link {
  readonly opened: Promise<Query>
  /** Its abort closes the connection. */
  readonly lifetime: AbortController
}

/**
 * One connection beside the application's pool, with an adapter whose callers take turns on it.
 *
 * Any failure or abort of a caller closes the connection. That rolls its transaction back, and leaves a silent or demoted server.
 * The next caller opens a new one.
 */
export class DedicatedConnection {
  readonly orm: Orm
  readonly #connector: Connector
  readonly #options: DedicatedOptions
  readonly #turn = new Semaphore(nodeTimers, 1)
  #link: Link | undefined
  #isClosed = false

  constructor(connector: Connector, options: DedicatedOptions) {
    this.#connector = connector
    this.#options = options
    this.orm = {
      name: 'a connection of fenbu',
      dialect: options.dialect,
      queryIn: (transaction) => transaction as Query,
      withConnection: (work, signal) => this.#lend(work, signal),
      transaction: (work, given = {}) =>
        this.#lend((query) => TRANSACTIONS[options.dialect](query, work, given), given.signal),
    }
  }

  /** Opens the connection unless it is open or opening. A caller that stops waiting does not end that attempt. */
  async open(): Promise<void> {
    await this.#current().opened
  }

  close(): void {
    this.#isClosed = true
    this.#link?.lifetime.abort(engineError('ENGINE_CLOSED', 'the connection was closed'))
  }

  async #lend<Result>(work: (query: Query) => Promise<Result>, signal?: AbortSignal): Promise<Result> {
    await this.#turn.acquire(Number.POSITIVE_INFINITY)
    try {
      signal?.throwIfAborted()
      const link = this.#current()
      const query = await abortable(link.opened, signal)

      return await abortable(work(query), signal).catch((error: unknown) => {
        link.lifetime.abort(error)
        throw error
      })
    } finally {
      this.#turn.release()
    }
  }

  #current(): Link {
    if (this.#isClosed) throw engineError('ENGINE_CLOSED', 'the connection was closed')
    if (this.#link) return this.#link

    const lifetime = new AbortController()
    lifetime.signal.addEventListener('abort', () => {
      this.#link = undefined
      if (!this.#isClosed) this.#options.onLost()
    })

    // The socket must not keep the async context of its first caller.
    const opened = runDetached(() => this.#connect(lifetime))
    opened.catch((error: unknown) => lifetime.abort(error))
    this.#link = { opened, lifetime }
    return this.#link
  }

  async #connect(lifetime: AbortController): Promise<Query> {
    const { signal } = lifetime
    const { connectTimeoutMs, onNotification } = this.#options
    const fail = (text: string): void => lifetime.abort(engineError('ENGINE_UNREACHABLE', text))
    const timer = peerTimers.after(connectTimeoutMs, () =>
      fail(`no connection within ${connectTimeoutMs} ms`),
    )

    // A driver also reports a failed attempt to connect as a loss, but its own error says more.
    let isLost = false
    const onLost = (): void => {
      isLost = true
      setImmediate(fail, 'the server has closed the connection')
    }
    const connecting = this.#connector(signal, { onLost, onNotification })
    const query = await abortable(connecting, signal).finally(() => timer.cancel())

    // `postgres-js` would reconnect, and send the rest of a transaction outside of it.
    return async (text, values) => {
      if (isLost) fail('the server has closed the connection')
      signal.throwIfAborted()
      return abortable(query(text, values), signal)
    }
  }
}

type Transact = <Result>(
  query: Query,
  work: (transaction: object) => Promise<Result>,
  options: TransactionOptions,
) => Promise<Result>

/** They send no ROLLBACK, because a failure closes the connection. */
const TRANSACTIONS: Readonly<Record<DedicatedOptions['dialect'], Transact>> = {
  async postgres(query, work, { isolation }) {
    await query(isolation ? `begin isolation level ${isolation}` : 'begin', [])
    const result = await work(query)
    await query(CHECKED_COMMIT, [])
    return result
  },

  mysql(query, work, { isolation, idleMs }) {
    const send = (text: string): Promise<unknown> => query(text, [])
    const transact = async (): ReturnType<typeof work> => {
      if (isolation) await send(`set transaction isolation level ${isolation}`)
      await send('begin')
      const result = await work(query)
      await send('commit and no chain no release')
      return result
    }
    return idleMs === undefined ? transact() : withMysqlIdleLimit(send, idleMs, transact)
  },
}
