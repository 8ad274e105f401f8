import type pg from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import { readCommitted } from '../../src/sql/dialects/postgres-queries.ts'
import { withSession } from '../../src/sql/table-database.ts'
import { connect } from '../../src/transaction/index.ts'
import { databaseOf } from '../../src/transaction/resource/databases.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { openPgPool } from './pools.ts'

const TEXTS = ['', 'a/1:2', '["a"]', `a'b`, 'a\\', `\\'; --`, '$1 $2', "$& $` $'", '订单😀', 'a\n', '/*']

describe('statements that PostgreSQL gets in one message', () => {
  it.each(['on', 'off'])('keep their values with standard_conforming_strings = %s', async (setting) => {
    const pool = await openPgPool({ max: 1, options: `-c standard_conforming_strings=${setting}` })
    await withSession(databaseOf('pool', pool), async (session) => {
      await session.query('create table "it\'s $1" (value text)')
      for (const value of TEXTS) {
        session.defer!('insert into "it\'s $1" values ($1)', [value])
        const text = `delete from "it's $1" where value = $1 returning value, '$2' as quoted, $2 as second`
        expect(await readCommitted(session).query(text, [value, 'b'])).toEqual([
          { value, quoted: '$2', second: 'b' },
        ])
      }
    })
  })
})

describe('a commit on PostgreSQL that needs no separate inspection', () => {
  async function open() {
    const { url } = await sharedPostgres()
    const pool = await openPgPool({ connectionString: url })
    await pool.query('create table note (text text)')
    // The application's own reference to the connection that a branch has borrowed.
    let borrowed: pg.PoolClient
    pool.on('acquire', (client) => {
      const query = client.query
      if (Object.hasOwn(client, 'query')) return
      client.query = (statement, ...rest) => {
        if (statement === NOTE) borrowed = client
        if (client === borrowed) sent.push(statement.text ?? statement)
        return query.call(client, statement, ...rest)
      }
    })
    const sent = []
    const topic = { name: 'noted', async publish() {} }
    const transactions = await connect({ log: url, databases: { pool }, service: 'shop', topics: [topic] })
    onTestFinished(() => transactions.close())
    const step = transactions.step('nothing', { async action() {}, async cancel() {} })
    const note = async (tx) => void (await (await tx.use(pool)).query(NOTE))
    const publish = (tx) => note(tx).then(() => tx.publish(topic, {}))
    const ways = {
      'a handler': (last) =>
        transactions.idempotent('note', pool, (_, tx) => note(tx).then(last))({}, { messageId: 'a' }),
      'a transaction that publishes': (last) => transactions.run((tx) => publish(tx).then(last)),
      'a pivot that publishes': (last) =>
        transactions.run(async (tx) => {
          await tx.call(step, {})
          await publish(tx).then(last)
        }),
    }
    const notes = async () => (await pool.query('select * from note')).rowCount
    return { ways, sent, notes, rollBack: () => borrowed.query('rollback') }
  }

  const NOTE = `insert into note values ('tea')`
  const WAYS = ['a handler', 'a transaction that publishes', 'a pivot that publishes']

  it.each(WAYS)('is the next message of %s', async (way) => {
    const { ways, sent, notes } = await open()
    await ways[way](() => void sent.splice(0))
    expect([sent[0], await notes()]).toEqual([expect.stringMatching(/;\scommit$/), 1])
  })

  it.each(WAYS)('fails in %s whose connection was rolled back past the guard', async (way) => {
    const { ways, notes, rollBack } = await open()
    await expect(ways[way](rollBack)).rejects.toMatchObject({ code: 'TX_ENDED_WITHIN' })
    expect(await notes()).toBe(0)
  })
})
