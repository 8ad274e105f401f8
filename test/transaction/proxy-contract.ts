import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/transaction/index.ts'
import { openFileBank } from './file-bank.ts'
import { gate } from './manual-timeout.ts'

export const REFUSED = { code: 'TX_STATEMENT_REFUSED', outcome: 'not-executed' }
export const DECLINED = new Error('card declined')

/** A database under test with an empty table `item`, in transactions with an SQLite file. */
export async function openItems(database, options = {}) {
  const { log, left: file, balances } = await openFileBank()
  await database.query('create table item (id int primary key)')
  const { handle = database, ...others } = options as { handle?: unknown }
  const transactions = await connect({ log, databases: { items: handle, file }, ...others })
  onTestFinished(() => transactions.close())
  return {
    transactions,
    /** Runs `work` on the lent connection, in a two-phase transaction. */
    run: (work) =>
      transactions.run(async (tx) => {
        await (await tx.use(file)).query('update account set balance = balance + 1')
        return work(await tx.use(handle), tx)
      }),
    /** The committed ids, and the number of committed transactions. */
    async committed() {
      const result = await database.query('select id from item order by id')
      const rows = result.rows ?? result[0]
      return { ids: rows.map(({ id }) => id), transactions: (await balances())[0] - 100 }
    },
  }
}

export const NOTHING = { ids: [], transactions: 0 }

export function insert(id: number): string {
  return `insert into item values (${id})`
}

export async function sendAll(client, ...texts: string[]): Promise<void> {
  for (const text of texts) await client.query(text)
}

/** BEGIN, COMMIT and ROLLBACK on a lent connection, on every database. `enders` are statements that it must refuse. */
export function itNestsInnerTransactions(open: () => Promise<unknown>, enders: readonly string[]): void {
  it('commits an inner transaction with the outer one, and not without it', async () => {
    const { run, committed } = await openItems(await open())
    const failing = run(async (client) => {
      await sendAll(client, 'BEGIN', insert(1), '/* done */ COMMIT;', insert(2), 'commit', insert(3))
      throw DECLINED
    })
    await expect(failing).rejects.toBe(DECLINED)
    expect(await committed()).toEqual(NOTHING)
    await run((client) => sendAll(client, 'BEGIN', insert(1), 'COMMIT', insert(2), 'commit'))
    expect(await committed()).toEqual({ ids: [1, 2], transactions: 1 })
  })

  it('rolls back only the inner transaction, also after a failed statement', async () => {
    const { run, committed } = await openItems(await open())
    await run(async (client) => {
      await sendAll(client, insert(1), 'begin', insert(2))
      await expect(client.query(insert(1))).rejects.toThrow(/unique|duplicate/i)
      await sendAll(client, 'rollback', 'begin', insert(3), 'commit', 'begin', insert(4), 'rollback')
    })
    expect(await committed()).toEqual({ ids: [1, 3], transactions: 1 })
  })

  it('passes savepoint statements through', async () => {
    const { run, committed } = await openItems(await open())
    await run(async (client) => {
      await sendAll(client, 'begin', insert(1), 'savepoint a', insert(2), 'rollback to savepoint a')
      await sendAll(client, insert(3), 'rollback to a', insert(4), 'release savepoint a', 'commit')
    })
    expect(await committed()).toEqual({ ids: [1, 4], transactions: 1 })
  })

  it('commits nothing if inner transactions overlap, even when the refusal is swallowed', async () => {
    const { run, committed } = await openItems(await open())
    const overlapping = run(async (client) => {
      await sendAll(client, 'begin', insert(1))
      await expect(client.query('begin')).rejects.toMatchObject(REFUSED)
      await client.query('rollback')
      await expect(client.query(insert(2))).rejects.toMatchObject({ code: 'TX_ABORTED' })
    })
    await expect(overlapping).rejects.toMatchObject({
      code: 'TX_ABORTED',
      message: expect.stringContaining('another inner'),
    })
    expect(await committed()).toEqual(NOTHING)
  })

  it.each([
    ['a ROLLBACK without a BEGIN', [insert(1), 'rollback'], 'without a BEGIN'],
    ['an inner transaction that is left open', ['begin', insert(1)], 'still open'],
  ])('commits nothing after %s', async (_, texts, reason) => {
    const database = await open()
    const { transactions, run, committed } = await openItems(database)
    const aborted = { code: 'TX_ABORTED', message: expect.stringContaining(reason) }
    await expect(run((client) => sendAll(client, ...texts))).rejects.toMatchObject(aborted)
    const alone = transactions.run(async (tx) => sendAll(await tx.use(database), ...texts))
    await expect(alone).rejects.toMatchObject(aborted)
    expect(await committed()).toEqual(NOTHING)
  })

  it('refuses what else would end the transaction, which goes on', async () => {
    const { run, committed } = await openItems(await open())
    await run(async (client) => {
      await client.query(insert(1))
      for (const text of enders) await expect(client.query(text), text).rejects.toMatchObject(REFUSED)
      await client.query(insert(2))
    })
    expect(await committed()).toEqual({ ids: [1, 2], transactions: 1 })
  })

  it('commits statements that the function did not await, and sends none after a rollback', async () => {
    const { run, committed } = await openItems(await open())
    const sent = []
    const sendThree = (client, first) =>
      sent.push(...[0, 1, 2].map((n) => client.query(insert(first + n)).catch(() => {})))
    await run(async (client) => void sendThree(client, 1))
    const failing = run(async (client) => {
      sendThree(client, 4)
      throw DECLINED
    })
    await expect(failing).rejects.toBe(DECLINED)
    await Promise.all(sent)
    expect(await committed()).toEqual({ ids: [1, 2, 3], transactions: 1 })
  })

  it('records a key and a handled message only together with all of their work', async () => {
    const database = await open()
    const { transactions, committed } = await openItems(database, { keys: { database } })
    let isDeclined = true
    const work = async (tx, id) => {
      await sendAll(await tx.use(database), 'begin', insert(id), 'commit')
      if (isDeclined) throw DECLINED
    }
    const handle = transactions.idempotent('pay', database, (id, tx) => work(tx, id))
    const both = () =>
      Promise.allSettled([transactions.run({ key: 'a' }, (tx) => work(tx, 1)), handle(2, { messageId: 'a' })])
    expect(await both()).toMatchObject([{ reason: DECLINED }, { reason: DECLINED }])
    expect((await committed()).ids).toEqual([])
    isDeclined = false
    for (const _ of [1, 2]) expect(await both()).toMatchObject(Array(2).fill({ status: 'fulfilled' }))
    expect((await committed()).ids).toEqual([1, 2])
  })
}

/**
 * The same for servers, which take several statements in one text. `victimCode` is the error of a function that swallows a
 * deadlock; `quoted` are expressions that contain `; commit;`.
 */
export function itTranslatesWholeTexts(
  open: () => Promise<unknown>,
  victimCode: string,
  quoted: readonly string[],
): void {
  it('translates each statement of a text, and nothing within strings or comments', async () => {
    const { run, committed } = await openItems(await open())
    const failing = run(async (client) => {
      await client.query(`begin; ${insert(1)}; -- ; rollback\n commit; ${insert(2)};commit`)
      for (const expression of quoted) {
        const result = await client.query(`select ${expression} as text; commit`)
        expect((result[0].rows ?? result[0][0])[0].text, expression).toMatch(/; commit;/)
      }
      throw DECLINED
    })
    await expect(failing).rejects.toBe(DECLINED)
    expect(await committed()).toEqual(NOTHING)
  })

  it('lets a ROLLBACK follow a text that failed between its BEGIN and its COMMIT', async () => {
    const { run, committed } = await openItems(await open())
    await run(async (client) => {
      await client.query(insert(1))
      await expect(client.query(`begin; ${insert(2)}; ${insert(1)}; commit`)).rejects.toThrow(/duplicate/i)
      await sendAll(client, 'rollback', insert(3))
    })
    const unclear = run(async (client) => {
      await client.query(`begin; rollback; ${insert(4)}; begin; ${insert(1)}; commit`).catch(() => {})
      await client.query('rollback')
    })
    await expect(unclear).rejects.toMatchObject({ code: 'TX_ABORTED' })
    expect(await committed()).toEqual({ ids: [1, 3], transactions: 1 })
  })

  it('accepts an isolation level that the transaction satisfies, and refuses a stricter one', async () => {
    const { run, committed } = await openItems(await open())
    await run(async (client) => {
      await sendAll(client, 'set transaction isolation level read committed', 'start transaction', insert(1))
      await expect(client.query('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE')).rejects.toMatchObject({
        ...REFUSED,
        message: expect.stringMatching(/serializable .* is (read committed|repeatable read)/),
      })
      await client.query('commit')
    })
    expect(await committed()).toEqual({ ids: [1], transactions: 1 })
  })

  it('commits nothing of a deadlock victim that goes on, also with statements that were already waiting', async () => {
    const database = await open()
    const { transactions, committed } = await openItems(database, { lockTimeoutMs: 60_000 })
    await sendAll(database, insert(1), insert(2))
    const locked = [gate(), gate()]
    const cross = (side: number) =>
      transactions.run(async (tx) => {
        const client = await tx.use(database)
        await client.query(`select id from item where id = ${1 + side} for update`)
        locked[side].open()
        await locked[1 - side].opened
        const texts = [`select id from item where id = ${2 - side} for update`, insert(10 + side)]
        const [first, second] = await Promise.allSettled(texts.map((text) => client.query(text)))
        expect(second.status).toBe(first.status)
      })
    const ends = await Promise.allSettled([cross(0), cross(1)])
    const winner = ends.findIndex(({ status }) => status === 'fulfilled')
    expect(ends[1 - winner]).toMatchObject({
      reason: { code: victimCode },
    })
    expect((await committed()).ids).toEqual([1, 2, 10 + winner])
  })

  it('reports a deadlock within an inner transaction as a conflict, after the ROLLBACK that an ORM sends', async () => {
    const database = await open()
    const { transactions } = await openItems(database, { lockTimeoutMs: 60_000 })
    await sendAll(database, insert(0), insert(1))
    const locked = [gate(), gate()]
    const cross = (side: number) =>
      transactions.run(async (tx) => {
        const client = await tx.use(database)
        await sendAll(client, 'begin', `select id from item where id = ${side} for update`)
        locked[side].open()
        await locked[1 - side].opened
        try {
          await sendAll(client, `select id from item where id = ${1 - side} for update`, 'commit')
        } catch (error) {
          await client.query('rollback').catch(() => Promise.reject(new Error('the ROLLBACK failed')))
          throw error
        }
      })
    const ends = await Promise.allSettled([cross(0), cross(1)])
    expect(ends.map((end) => end.reason?.code ?? end.status).sort()).toEqual(['TX_CONFLICT', 'fulfilled'])
  })
}
