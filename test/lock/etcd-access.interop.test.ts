import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/lock/index.ts'
import { openEtcd } from '../../src/platform/engines/etcd/index.ts'
import { type RealEtcd, startRealEtcd } from '../interop/real-etcd.ts'
import { failure } from './contract.ts'

const CERTIFICATES = join(import.meta.dirname, '../platform/host/certificates')
const tls = { ca: readFileSync(join(CERTIFICATES, 'ca.crt')) }

describe('locks in an etcd with TLS and passwords', () => {
  let etcd: RealEtcd

  beforeAll(async () => {
    etcd = await startRealEtcd({
      cert: join(CERTIFICATES, 'server.crt'),
      key: join(CERTIFICATES, 'server.key'),
    })
    const engine = openEtcd(etcd.url, tls)
    await engine.call('auth/user/add', { name: 'root', password: 'p@ss:w/rd' })
    await engine.call('auth/role/add', { name: 'root' })
    await engine.call('auth/user/grant', { user: 'root', role: 'root' })
    await engine.call('auth/enable', {})
    await engine.close()
  })

  afterAll(() => etcd.stop())

  const urlWith = (password: string): `etcd://${string}` =>
    `etcd://root:${encodeURIComponent(password)}@${etcd.url.slice('etcd://'.length)}`

  it('work with a password, and survive the expiry of the auth token', async () => {
    const [first, second] = [connect(urlWith('p@ss:w/rd'), { tls }), connect(urlWith('p@ss:w/rd'), { tls })]
    onTestFinished(() => first.close())
    onTestFinished(() => second.close())
    const lease = await first.lock('sku/42')
    expect(await failure(second.lock('sku/42', { timeoutMs: 0 }))).toMatchObject({ code: 'LOCK_TIMEOUT' })
    await etcd.restart()
    const next = second.lock('sku/42')
    await lease.close()
    expect((await next).token.value).toBeGreaterThan(lease.token.value)
  })

  it('are refused to others, and no error shows a password', async () => {
    for (const url of [urlWith('secret'), etcd.url as `etcd://${string}`]) {
      const locks = connect(url, { tls })
      onTestFinished(() => locks.close())
      const error = await failure(locks.lock('sku/42', { timeoutMs: 3_000 }))
      expect(error).toMatchObject({ outcome: 'not-executed', cause: { code: 'ENGINE_REFUSED' } })
      expect(`${error} ${error.cause}`).not.toContain('secret')
    }
  })

  it('are not requested from a server whose certificate is not trusted', async () => {
    const locks = connect(urlWith('p@ss:w/rd'), { tls: {} })
    onTestFinished(() => locks.close())
    expect(String((await failure(locks.lock('sku/42', { timeoutMs: 1_000 }))).cause)).toMatch(/certificate/)
  })
})
