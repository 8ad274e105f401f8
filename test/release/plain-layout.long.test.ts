import { expect, it, onTestFinished } from 'vitest'
import * as current from '../../src/dal/shards/index.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { unpack } from './fixture-directory.ts'
import { openShards, SHARD_KEYS } from './plain-layout.js'
import { releasesSince } from './released-build.js'

await thirdPartyPackage('drizzle-orm')

it.each(releasesSince('ee3025e4'))(
  'shards() opens the layout that %s has recorded, and routes each key to its row',
  async (release) => {
    const { directory } = await unpack(release, 'plain-layout', onTestFinished)
    const swapped = { ds0: `sqlite:${directory}/ds1.db`, ds1: `sqlite:${directory}/ds0.db` }
    await expect(openShards(current, directory, { sources: swapped })).rejects.toMatchObject({
      code: 'DAL_LAYOUT_MISMATCH',
      message: expect.stringContaining('the URL of ds0 leads to the database of ds1'),
    })

    await using db = await openShards(current, directory)
    for (const [table, keys] of Object.entries(SHARD_KEYS))
      for (const key of keys) {
        const { rows } = await (await db.of(key)).$client.execute(`select id from ${table} where id = ?`, [
          key,
        ])
        expect(rows.map(({ id }) => id)).toEqual([key])
      }
  },
)
