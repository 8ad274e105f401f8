import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { connect } from '../../src/index.ts'
import { startServer as startOwnServer } from '../../src/server/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { clientsOf } from './clients.ts'
import { describeEngine } from './engine-suites.ts'

describe('on a fenbu server', () => {
  const url = describeEngine(async () => {
    const server = await startServer({ only: ['kv'] })
    return { url: server.url, stop: () => server.close() }
  })

  test('a user with more sessions than one page of the index is logged out of all', async () => {
    const sessions = await clientsOf(url())()
    await Promise.all(Array.from({ length: 1_001 }, () => sessions.create({ userId: 7 })))
    expect(await sessions.destroyAllOf(7)).toBe(1_001)
  })
})

test('a missing password is not reported as an outage to wait for', async () => {
  const coordination = { requireAuth: ['alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E='] }
  await using server = await startOwnServer({
    port: 0,
    temporary: true,
    only: ['coordination', 'kv'],
    coordination,
  })
  await expect(clientsOf(server.url)()).rejects.toThrow(/KV_AUTH_FAILED.*check the URL/)
})

describe('app.sessions', () => {
  function temporaryFolder() {
    const folder = mkdtempSync(join(tmpdir(), 'fenbu-session-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    return folder
  }

  test('uses the embedded server, closes with the application, and keeps sessions and logouts over a restart', async () => {
    const url = `embedded:${temporaryFolder()}`
    const app = await connect(url)
    const sessions = await app.sessions({ namespace: 'shop' })
    const [kept, ended] = [await sessions.create({ userId: 7 }), await sessions.create({ userId: 7 })]
    await ended.destroy()
    await app.close()
    await expect(kept.save()).rejects.toMatchObject({ code: 'SESSION_CLOSED' })
    await expect(app.sessions({ namespace: 'shop' })).rejects.toMatchObject({ code: 'APP_CLOSED' })
    await using restarted = await connect({ session: url })
    expect(await (await restarted.sessions({ namespace: 'shop' })).listOf(7)).toMatchObject([
      { handle: sessions.handleOf(kept.id) },
    ])
  })

  test("uses the store that connect names, with the application's createTables", async () => {
    await using app = await connect({ session: `sqlite:${temporaryFolder()}/s.db` }, { createTables: false })
    await expect(app.sessions({ namespace: 'shop' })).rejects.toMatchObject({ code: 'ENGINE_TABLE_MISSING' })
    expect(
      await (await app.sessions({ namespace: 'shop', createTables: true })).load('unknown'),
    ).toBeUndefined()
    await using without = await connect('static:')
    await expect(without.sessions({ namespace: 'shop' })).rejects.toMatchObject({ code: 'APP_NOT_CONNECTED' })
  })
})
