import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { openInbox } from '../../../src/transaction/index.ts'
import { postgresDialect } from '../../../src/transaction/resource/postgres/dialect.ts'
import { closing, openDatabase } from './databases.ts'
import {
  itCommitsAtomicallyUnderFaults,
  itHandlesMessagesAtomicallyUnderFaults,
  openBehindProxy,
} from './fault-contract.ts'
import { TARGET } from './faulty-proxy.ts'

describe('Prisma on PostgreSQL, with a fault at each statement', () => {
  itCommitsAtomicallyUnderFaults('prisma', 'postgres')
  itHandlesMessagesAtomicallyUnderFaults('prisma', 'postgres')

  it("commits nothing of a handler's write that is in flight at Prisma's timeout", async () => {
    const { client, proxy, raw, insertIfAbsent, ids } = await openBehindProxy(
      'prismaShortTimeout',
      'postgres',
    )
    const inbox = await closing(openInbox(client))
    const handle = inbox.idempotent('shop', async (id, tx) => {
      // The stall outlasts the timeout.
      void proxy.arm('stall-reply', 0).then(() => sleep(1_100).then(proxy.resume))
      await raw(tx, TARGET)
      await insertIfAbsent(tx, id)
    })
    await expect(handle(1, { messageId: 'm' })).rejects.toMatchObject({ code: 'TX_ABORTED' })
    expect(await ids()).toEqual([])
  })
})

it('PostgreSQL refuses the row of a pivot and a commit marker outside of their transaction', async () => {
  const { query } = await openDatabase('postgres')
  await query('create table own (id text)')
  // As if a ROLLBACK had come between the statements of a commit that are sent one by one.
  const session = { query: (text) => query(text.split('; ').find((each) => each.startsWith('insert'))) }
  const id = { transaction: 'c/1/1', database: 'shop' }
  const marker = { text: 'insert into own values ($1)', values: ['marker'] }
  await expect(postgresDialect.commitAfter(session, id, marker, {})).rejects.toMatchObject({
    code: 'TX_ENDED_WITHIN',
  })
  await expect(postgresDialect.prepare(session, id, marker)).rejects.toThrow('fenbu.ended_within')
  expect(await query('select id from own')).toEqual([])
})
