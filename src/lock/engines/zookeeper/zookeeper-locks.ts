import { randomUUID } from 'node:crypto'
import { withoutCredentials } from '../../../base/index.ts'
import { openCoordinationEngine, type TlsOptions, type ZooKeeperEngine } from '../../../engines/index.ts'
import { lockError } from '../../core/index.ts'
import type { LockEngine, LockSession } from '../../session/lock-session.ts'
import { ZooKeeperLockSession } from './zookeeper-session.ts'

/** Where the locks lie in the tree. */
const ROOT = '/fenbu/locks'
const UUID = /^[0-9a-f-]{36}$/

/** Locks in the tree of ZooKeeper or of a fenbu server. */
export class ZooKeeperLocks implements LockEngine {
  readonly url: string
  readonly #fullUrl: string
  readonly #tls: TlsOptions | undefined

  constructor(url: string, tls: TlsOptions | undefined) {
    this.url = withoutCredentials(url)
    this.#fullUrl = url
    this.#tls = tls
  }

  /** The session is that of a coordination client with this timeout, which others in this process may share. */
  async open(ttlMs: number): Promise<LockSession> {
    const tls = this.#tls && { tls: this.#tls }
    const engine = await openCoordinationEngine(this.#fullUrl, { sessionTimeoutMs: ttlMs, ...tls })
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

  /** Every session closes its own connection. */
  async close(): Promise<void> {}
}

/**
 * Chosen by whoever came first to this tree, and gone with it: transactions are numbered anew in a tree that was set up
 * anew, and a token of the former one must not be taken for an early one of this.
 */
async function tokenDomain({ client }: ZooKeeperEngine): Promise<string> {
  await client.ensure(ROOT, new TextEncoder().encode(randomUUID()))
  const { data, stat } = await client.get(ROOT)
  const text = new TextDecoder().decode(data)
  // An operator may have made the node, to give it an ACL.
  return UUID.test(text) ? text : `${stat.ctimeMs}-${stat.czxid}`
}
