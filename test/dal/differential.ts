import { inspect, isDeepStrictEqual } from 'node:util'
import { describe, expect, it } from 'vitest'
import { preview } from '../../src/dal/index.ts'
import { firstSeed } from '../effort.ts'
import { databases } from './databases.ts'
import { differentialCases } from './differential-cases.ts'
import { randomChanges } from './random-changes.ts'
import {
  CLAUSES,
  createTables,
  FORMS,
  randomOf,
  randomRow,
  randomStatement,
  TABLES,
} from './random-statements.ts'

/** The codes with which a valid statement may be refused. */
const REFUSALS = ['DAL_CROSS_SHARD_QUERY', 'DAL_MERGE_UNSUPPORTED', 'DAL_KEY_UPDATE']
/** The rows are replaced this often, in turn by very few, which leaves shards empty, and by many. */
const ROUND = 125
/** The mutant runner's default of 20 s is too short for 1,000 statements on a busy machine. */
const TIMEOUT_MS = 240_000
/** The deep run has 100,000 statements, in one file for each database, so that they run in parallel and resume singly. */
export const DEEP_TIMEOUT_MS = 3_600_000
/** The schema changes this often, in statements. */
const CHANGE_EVERY = 40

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

/**
 * Sends `count` random statements to shards and to one database. Each must give equal results or be refused. `timeZone` is
 * that of PostgreSQL's sessions, and `locale` that of its databases.
 */
export function differential(engine, count, { timeoutMs = TIMEOUT_MS, timeZone, locale } = {}) {
  describe(`shards against one database on ${engine}${timeZone ? ` in ${timeZone}` : ''}${locale ? ` under ${locale}` : ''}`, () => {
    const made = databases(engine, { timeZone, locale })
    differentialCases(engine, made)

    it(`give equal results or a typed refusal for ${count} statements`, { timeout: timeoutMs }, async ({
      annotate,
    }) => {
      const one = made.plain(await made.url())
      const options = { sources: await made.sources(), tables: TABLES, crossSourceWrites: 'best-effort' }
      // The second instance simulates another process.
      const [shards, other] = [made.sharded(options), made.sharded(options)]
      const nextChange = randomChanges(engine)
      for (const db of [one, shards]) await createTables(db, engine)
      const answered = new Set()
      const tally = { refused: 0, failed: 0, merged: 0 }
      for (let index = 0; index < count; index++) {
        const seed = firstSeed * 1_000_003 + index
        if (index % ROUND === 0) await refill([one, shards], seed, [30, 3, 12][(index / ROUND) % 3])
        if (index > 0 && index % 5_000 === 0) console.log(`${engine}: ${index} of ${count} statements`)
        if (index % CHANGE_EVERY === 1) await changeSchema(nextChange(seed), one, shards, other)
        const statement = randomStatement(seed, shards, engine)
        const onOne = () => outcomeOf(randomStatement(seed, one, engine))
        // A write must not reach the unsharded database if the shards refuse it.
        const [actual, read] = await Promise.all([
          outcomeOf(statement),
          statement.written ? undefined : onOne(),
        ])
        const isRefusedCopy = statement.form === 'insert … select' && actual.code === 'DAL_UNSUPPORTED'
        if (REFUSALS.includes(actual.code) || isRefusedCopy) {
          tally.refused++
          continue
        }
        const expected = read ?? (await onOne())
        const isEqual = expected.code ? actual.code === expected.code : isDeepStrictEqual(actual, expected)
        const plan = await preview(statement.query)
        if (!isEqual)
          expect(
            actual,
            `statement ${index}: ${inspect([statement.query.compile().sql, plan.statements[0]], { depth: 3 })}`,
          ).toEqual(expected)
        if (expected.code) tally.failed++
        else if (plan.route === 'merge' && expected.rows.length > 0) {
          tally.merged++
          const { sql } = statement.query.compile()
          for (const [name, pattern] of Object.entries(CLAUSES)) if (pattern.test(sql)) answered.add(name)
        }
        if (!expected.code && (statement.written || plan.route === 'merge')) answered.add(statement.form)
        if (!statement.written) continue
        const contents = (db) => outcomeOf({ query: db.selectFrom(statement.written).selectAll() })
        const [inShards, inOne] = await Promise.all([shards, one].map(contents))
        if (!isDeepStrictEqual(inShards, inOne)) expect(inShards, `after statement ${index}`).toEqual(inOne)
      }
      const shares = Object.entries(tally).map(
        ([name, each]) => `${name} ${((100 * each) / count).toFixed(1)} %`,
      )
      await annotate(`${engine}, ${count} statements: ${shares.join(', ')}`)
      expect([...answered]).toEqual(expect.arrayContaining(FORMS))
      // The rarest occurs about once in 150 statements, so a short run with a fresh seed may lack it.
      if (count >= 5_000) expect([...answered]).toEqual(expect.arrayContaining(Object.keys(CLAUSES)))

      // The shares of a short run vary with its seed, so it is allowed two standard errors.
      const margin = count >= 5_000 ? 0 : 2 * Math.sqrt((0.3 * 0.7) / count)
      expect(tally.refused / count).toBeLessThan(0.3 + margin)
      expect(tally.failed / count).toBeLessThan(0.05)
      expect(tally.merged / count).toBeGreaterThan(0.3 - margin)
    })
  })
}

/** Reads the table before and right after the change, so that whatever is cached about it would show. */
async function changeSchema({ table, columns, isByOther, apply }, one, shards, other) {
  const compare = async (order) => {
    const key = TABLES[table].key ?? 'id'
    const [first] = await one.selectFrom(table).select(key).limit(1).execute()
    const sorted = (db) =>
      [...order, key, 'id'].reduce((query, name) => query.orderBy(name), db.selectFrom(table).selectAll())
    const reads = [
      (db) => ({
        query: db
          .selectFrom(table)
          .selectAll()
          .where(key, '=', first?.[key] ?? null),
      }),
      (db) => ({ query: sorted(db), isOrdered: true }),
      (db) => ({ query: sorted(db), isOrdered: true, isStreamed: true }),
    ]
    for (const read of reads) {
      const [actual, expected] = await Promise.all([shards, one].map((db) => outcomeOf(read(db))))
      expect([actual, expected.code], `${table} with ${columns}`).toEqual([expected, undefined])
    }
  }
  await compare([])
  await Promise.all([one, isByOther ? other : shards].map(apply))
  await compare(columns)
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
