import { randomUUID } from 'node:crypto'
import { connectionLogOf } from '../../../coordination/internal.ts'
import { openCoordinationEngine, type ZooKeeperEngine } from '../../../coordination/shared.ts'
import type { ConnectionLog } from '../../../platform/engines/shared.ts'
import type { TlsOptions } from '../../../platform/host/index.ts'
import { lockError } from '../../core/index.ts'
import type { LockDriver, LockSession } from '../../session/lock-session.ts'
import { ROOT } from './layout.ts'
import { ZooKeeperLockSession } from './zookeeper-session.ts'

const UUID = /^[0-9a-f-]{36}$/

/** Lock driver for ZooKeeper and fenbu servers. */
export class ZooKeeperLocks implements LockDriver {
  readonly #url: string
  readonly #tls: TlsOptions | undefined
  readonly #log: ConnectionLog
  readonly #open = new Set<ZooKeeperEngine>()

  constructor(url: string, tls: TlsOptions | undefined) {
    this.#url = url
    this.#tls = tls
    this.#log = connectionLogOf(url)
  }

  get problem(): Error | undefined {
    // A connection that another module has opened has that module's log.
    return [...this.#open].map(({ client }) => client.problem).find(Boolean) ?? this.#log.problem
  }

  /**
   * Uses the session of a coordination client with this timeout, which other modules in the process may share. A holder's
   * reads in that session are at least as new as the release by the previous holder.
   */
  async open(ttlMs: number): Promise<LockSession> {
    const tls = this.#tls && { tls: this.#tls }
    const engine = await openCoordinationEngine(this.#url, { sessionTimeoutMs: ttlMs, ...tls }, this.#log)
    this.#open.add(engine)
    engine.client.onState((state) => {
      if (state === 'closed') this.#open.delete(engine)
    })

    try {
      await engine.ready()
      const domain = await tokenDomain(engine)
      const { session } = engine.client
      if (session === undefined) throw lockError('LOCK_LOST', `${engine.url}: the session ended at once`)
      return new ZooKeeperLockSession(engine, ROOT, domain, session)
    } catch (error) {
      await engine.close()
      throw error
    }
  }

  /** Every session closes its own connection, unless it still waits for a silent server. */
  async close(): Promise<void> {
    await Promise.all([...this.#open].map((engine) => engine.close()))
  }
}

/**
 * Reads or creates the random token domain. A rebuilt ensemble restarts its zxids and gets a new domain, so that its
 * tokens are never compared with the old ones.
 */
async function tokenDomain({ client }: ZooKeeperEngine): Promise<string> {
  await client.ensure(ROOT, new TextEncoder().encode(randomUUID()))
  const { data, stat } = await client.get(ROOT)
  const text = new TextDecoder().decode(data)
  // An operator may have created the znode without data, to set its ACL.
  return UUID.test(text) ? text : `${stat.ctimeMs}-${stat.czxid}`
}
