import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { openSqliteStore } from '../../src/id/stores/sqlite.ts'
import { sqliteOf } from '../../src/sql/connection/sqlite/index.ts'
import { itAddsAtomically, itGivesIds, LONG_WAIT, sourcesOn } from './engine-contract.ts'

describe('an SQLite file', () => {
  let folder: string
  beforeAll(async () => {
    folder = await mkdtemp(`${tmpdir()}/fenbu-id-`)
  })
  afterAll(() => rm(folder, { recursive: true }))

  // It has no server.
  itGivesIds(() => ({ url: `sqlite:${folder}/ids.db`, async restart() {} }))
  itAddsAtomically(() => ({ url: `sqlite:${folder}/ids.db` }))

  test('refuses a compare-and-set whose value has changed', async () => {
    const store = await openSqliteStore(`sqlite:${folder}/swap.db`)
    onTestFinished(() => store.close())
    await store.swap('key', undefined, '1')
    await store.add('key', 1)
    expect([await store.swap('key', '1', '5'), await store.read('key')]).toEqual([false, '2'])
  })

  test('is waited for while another connection writes', async () => {
    const url = `sqlite:${folder}/busy.db`
    const ids = sourcesOn(url).strict('bill')
    await ids.take(LONG_WAIT)
    const other = (await sqliteOf(url)).connect()
    onTestFinished(() => other.close())
    other.exec('begin exclusive')
    setImmediate(() => other.exec('commit'))
    expect(await ids.take(LONG_WAIT)).toBe(2n)
  })

  test('that cannot be opened gives a typed error', async () => {
    const opening = sourcesOn(`sqlite:${folder}/nowhere/ids.db`).snowflakes('order')
    await expect(opening).rejects.toMatchObject({ code: 'ENGINE_URL_INVALID' })
    const ofFolder = sourcesOn(`sqlite:${folder}`).snowflakes('order')
    await expect(ofFolder).rejects.toMatchObject({ code: 'ID_SOURCE_FAILED' })
  })
})
