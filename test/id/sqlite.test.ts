import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { sqliteOf } from '../../src/platform/engines/sqlite/index.ts'
import { itGivesIds, LONG_WAIT, sourcesOn } from './engine-contract.ts'

describe('an SQLite file', () => {
  let folder: string
  beforeAll(async () => {
    folder = await mkdtemp(`${tmpdir()}/fenbu-id-`)
  })
  afterAll(() => rm(folder, { recursive: true }))

  // It has no server.
  itGivesIds(() => ({ url: `sqlite:${folder}/ids.db`, async restart() {} }))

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
