import { inspect, isDeepStrictEqual } from 'node:util'
import { describe, expect, it } from 'vitest'
import { preview } from '../../src/dal/index.ts'
import { firstSeed } from '../effort.ts'
import { databases } from './databases.ts'
import { createTables, randomOf, randomRow, randomStatement, TABLES } from './random-statements.ts'

/** The codes with which a valid statement may be refused. */
const REFUSALS = ['DAL_CROSS_SHARD_QUERY', 'DAL_MERGE_UNSUPPORTED', 'DAL_KEY_UPDATE']
/** The rows are replaced this often, in turn by very few, which leaves shards empty, and by many. */
const ROUND = 125

async function outcomeOf({ query, isOrdered, isStreamed }) {
  try {
    const rows = isStreamed ? [] : await query.execute()
    if (isStreamed) for await (const row of query.stream(3)) rows.push(row)
    // The row id of an insert belongs to one actual table.
    const texts = rows.map(({ insertId: _, ...row }) => inspect(row, { breakLength: Infinity }))
    return { rows: isOrdered ? texts : texts.sort() }
  } catch (error) {
    return { code: error.code ?? 'none', message: error.message }
  }
}

/** Sends `count` random statements to shards and to one database. Each must give equal results or be refused. */
export function differential(engine, count, timeoutMs?) {
  describe(`shards against one database on ${engine}`, () => {
    const made = databases(engine)

    it(`give equal results or a typed refusal for ${count} statements`, { timeout: timeoutMs }, async ({
      annotate,
    }) => {
      const one = made.plain(await made.url())
      const shards = made.sharded({
        sources: await made.sources(),
        tables: TABLES,
        crossSourceWrites: 'best-effort',
      })
      for (const db of [one, shards]) await createTables(db, engine)
      const tally = { refused: 0, failed: 0, merged: 0 }
      for (let index = 0; index < count; index++) {
        const seed = firstSeed * 1_000_003 + index
        if (index % ROUND === 0) await refill([one, shards], seed, [30, 3, 12][(index / ROUND) % 3])
        if (index > 0 && index % 5_000 === 0) console.log(`${engine}: ${index} of ${count} statements`)
        const statement = randomStatement(seed, shards, engine)
        const actual = await outcomeOf(statement)
        if (REFUSALS.includes(actual.code)) {
          tally.refused++
          continue
        }
        const expected = await outcomeOf(randomStatement(seed, one, engine))
        const isEqual = expected.code ? actual.code === expected.code : isDeepStrictEqual(actual, expected)
        const plan = await preview(statement.query)
        if (!isEqual)
          expect(
            actual,
            `statement ${index}: ${inspect([statement.query.compile().sql, plan.statements[0]], { depth: 3 })}`,
          ).toEqual(expected)
        if (expected.code) tally.failed++
        else if (plan.route === 'merge' && expected.rows.length > 0) tally.merged++
        if (!statement.written) continue
        const contents = (db) => outcomeOf({ query: db.selectFrom(statement.written).selectAll() })
        expect(await contents(shards), `after statement ${index}`).toEqual(await contents(one))
      }
      const shares = Object.entries(tally).map(
        ([name, each]) => `${name} ${((100 * each) / count).toFixed(1)} %`,
      )
      await annotate(`${engine}, ${count} statements: ${shares.join(', ')}`)
      expect(tally.refused / count).toBeLessThan(0.3)
      expect(tally.failed / count).toBeLessThan(0.05)
      expect(tally.merged / count).toBeGreaterThan(0.3)
    })
  })
}

async function refill(dbs, seed, size) {
  for (const db of dbs) {
    const random = randomOf(seed)
    await db.transaction().execute(async (trx) => {
      for (const table of Object.keys(TABLES)) {
        await trx.deleteFrom(table).execute()
        const rows = Array.from({ length: table === 'regions' ? 5 : size }, (_, at) =>
          randomRow(random, table, at * 7),
        )
        await trx.insertInto(table).values(rows).execute()
      }
    })
  }
}
