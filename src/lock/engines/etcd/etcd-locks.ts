import { randomUUID } from 'node:crypto'
import { type EtcdEngine, openEtcd } from '../../../platform/engines/etcd/index.ts'
import type { TlsOptions } from '../../../platform/host/index.ts'
import type { LockDriver, LockSession } from '../../session/lock-session.ts'
import { EtcdLockSession, type GrantedLease } from './etcd-session.ts'
import { base64, ROOT, type TransactionReply, text } from './requests.ts'

/** Lock driver for etcd. */
export class EtcdLocks implements LockDriver {
  readonly #engine: EtcdEngine

  constructor(url: string, tls: TlsOptions | undefined) {
    this.#engine = openEtcd(url, tls)
  }

  get problem(): Error | undefined {
    return this.#engine.problem
  }

  async open(ttlMs: number): Promise<LockSession> {
    const domain = await this.#tokenDomain()
    const lease = await this.#engine.call<GrantedLease>('lease/grant', {
      TTL: String(Math.ceil(ttlMs / 1_000)),
    })
    return new EtcdLockSession(this.#engine, lease, domain)
  }

  async close(): Promise<void> {
    await this.#engine.close()
  }

  /** Reads or creates the random token domain. A rebuilt etcd restarts its revisions, and gets a new domain. */
  async #tokenDomain(): Promise<string> {
    const key = base64(ROOT)
    const read = { request_range: { key } }
    const { responses } = await this.#engine.call<TransactionReply>('kv/txn', {
      compare: [{ key, target: 'CREATE', result: 'EQUAL', create_revision: '0' }],
      success: [{ request_put: { key, value: base64(randomUUID()) } }, read],
      failure: [read],
    })
    return text(responses.at(-1)!.response_range!.kvs![0]!.value!)
  }
}
