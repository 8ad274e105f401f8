import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { resolveTargets } from '../../src/app/targets.ts'
import { rulesFromUrl } from '../../src/governance/index.ts'
import { connect } from '../../src/index.ts'

const MYSQL = 'mysql://127.0.0.1:1/shop'

async function open(to) {
  const app = await connect(to)
  onTestFinished(() => app.close())
  return app
}

it('accepts lock alone, whose engine also gives the ids', async () => {
  const app = await open({ lock: 'embedded:' })
  const lease = await app.lock('report')
  await expect(app.lock('report', { timeoutMs: 0 })).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' })
  await lease.close()
  expect(await app.idSources.strict('invoice').take()).toBe(1n)
})

it('accepts ids alone, and keeps them in that store after the application has closed', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-ids-'))
  onTestFinished(() => rm(folder, { recursive: true }))

  for (const ids of [`sqlite:${folder}/ids.db`, `embedded:${folder}/server`]) {
    const app = await open({ ids })
    expect(await app.idSources.strict('invoice').take()).toBe(1n)
    expect(() => app.locks).toThrow(expect.objectContaining({ code: 'APP_NOT_CONNECTED' }))
    await app.close()

    const again = await open({ ids })
    expect(await again.idSources.strict('invoice').take()).toBe(2n)
    await again.close()
  }
})

it('gives a MySQL registry the defaults of a PostgreSQL one, and changes no other default', () => {
  expect(resolveTargets({ registry: MYSQL })).toMatchObject({
    lock: MYSQL,
    ids: MYSQL,
    session: MYSQL,
    rules: undefined,
    limits: undefined,
  })

  const redis = 'redis://127.0.0.1:1'
  expect(resolveTargets({ registry: redis, ids: MYSQL })).toMatchObject({
    lock: redis,
    ids: MYSQL,
    session: redis,
  })
  expect(resolveTargets({ registry: [MYSQL, redis] })).toMatchObject({
    lock: undefined,
    rules: redis,
    limits: redis,
  })
  expect(resolveTargets({ lock: MYSQL })).toMatchObject({
    ids: MYSQL,
    session: undefined,
    hasRegistry: false,
  })
})

it.each([
  [{ ids: 'consul://127.0.0.1:1' }, 'ENGINE_WRONG_ROLE'],
  [{ ids: 'ids.db' }, 'ENGINE_URL_INVALID'],
  [{ ids: 7 }, 'ENGINE_URL_INVALID'],
  [{ ids: {} }, 'ENGINE_URL_INVALID'],
  [{ registry: 'static:', ids: null }, 'ENGINE_URL_INVALID'],
  [{ coordination: MYSQL }, 'ENGINE_WRONG_ROLE'],
  [{ mq: MYSQL }, 'ENGINE_WRONG_ROLE'],
  [{ registry: 'static:', limits: MYSQL }, 'ENGINE_WRONG_ROLE'],
])('refuses %j with %s', async (to, code) => {
  await expect(connect(to)).rejects.toMatchObject({ code })
})

it('refuses to read rules from MySQL', async () => {
  await expect(rulesFromUrl(MYSQL)).rejects.toMatchObject({ code: 'ENGINE_WRONG_ROLE' })
})
