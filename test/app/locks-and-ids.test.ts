import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { resolveTargets } from '../../src/app/engines/targets.ts'
import { rulesFromUrl } from '../../src/governance/index.ts'
import { connect } from '../../src/index.ts'
import { startServer } from '../../src/testing/index.ts'

const MYSQL = 'mysql://127.0.0.1:1/shop'

async function open(to) {
  const app = await connect(to)
  onTestFinished(() => app.close())
  return app
}

it('accepts lock alone, and gives ids on that engine only if ids names it too', async () => {
  const app = await open({ lock: 'embedded:' })
  const lease = await app.lock('report')
  await expect(app.lock('report', { timeoutMs: 0 })).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' })
  await lease.close()
  expect(() => app.ids('order')).toThrow(/FENBU_IDS_URL.*are in embedded:/)

  const both = await open({ lock: 'embedded:', ids: 'embedded:' })
  expect(await both.idSources.strict('invoice').take()).toBe(1n)
})

it('continues the ids after the locks have moved, once the variable that the error names is set', async () => {
  const [main, other] = [await startServer(), await startServer()]
  onTestFinished(() => Promise.all([main.close(), other.close()]))
  const nextInvoice = async () => {
    await using app = await connect()
    return await app.idSources.strict('invoice').take()
  }

  vi.stubEnv('FENBU_URL', main.url)
  expect(await nextInvoice()).toBe(1n)
  vi.stubEnv('FENBU_LOCK_URL', other.url)
  await expect(nextInvoice()).rejects.toMatchObject({
    code: 'APP_NOT_CONNECTED',
    message: expect.stringMatching(`FENBU_IDS_URL.*in ${other.url} if .* in ${main.url} if`),
  })
  vi.stubEnv('FENBU_IDS_URL', main.url)
  expect(await nextInvoice()).toBe(2n)
})

it.each([
  [{ coordination: 'fenbu://a' }, 'fenbu://a'],
  [{ coordination: 'fenbu://a', lock: new URL('fenbu://a') }, 'fenbu://a'],
  [{ coordination: 'fenbu://a', registry: 'consul://b' }, 'fenbu://a'],
  [{ registry: MYSQL, lock: MYSQL }, MYSQL],
  [{ registry: MYSQL, lock: 'fenbu://a' }, undefined],
  [{ registry: MYSQL, coordination: 'fenbu://a' }, undefined],
  [{ registry: 'consul://b', lock: MYSQL }, undefined],
])('keeps the ids of %j in %s', (to, ids) => {
  expect(resolveTargets(to).ids).toBe(ids)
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
    ids: undefined,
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
