import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'
import { seededRandom } from '../../../sim/simulator/random.ts'
import { LocalDatabase } from '../../../src/sql/local/local-database.ts'
import { connect, listInDoubt, openInbox, openOutbox } from '../../../src/transaction/index.ts'
import { firstSeed } from '../../effort.ts'
import { openClient } from './clients.mjs'
import { closing, expectFailure, openDatabase, openShop, recordingTopic } from './databases.ts'
import { startFaultyProxy, TARGET } from './faulty-proxy.ts'

const COMMIT_TIMEOUT_MS = 200
/** More than any commit has. */
const STATEMENTS_MAX = 30

/** A shop whose client reaches it through a proxy. `query` and `ids` do not. */
export async function openBehindProxy(name: string, dialect: string) {
  const { url, query, ids } = await openShop(name, dialect)
  const proxy = await startFaultyProxy(url, query)
  const orm = await openClient(name, proxy.url)
  onTestFinished(() => orm.close())
  return { ...orm, query, ids, proxy }
}

/**
 * Calls `attempt` with a new id until each statement after its `TARGET` has been stalled once, and cut or killed once. The
 * seed chooses how. Returns the ids of the attempts, by their result.
 */
async function withEachFault(proxy, stallMs: number, attempt: (id: number) => Promise<unknown>) {
  const random = seededRandom(firstSeed)
  const pick = (faults) => faults[random.uint32() % faults.length]
  const ids = { all: [], committed: [], aborted: [] }
  for (let skipped = 0; skipped < STATEMENTS_MAX; skipped++)
    for (const fault of [
      pick(['stall-request', 'stall-reply']),
      pick(['cut-request', 'cut-reply', 'kill']),
    ]) {
      const id = ids.all.push(ids.all.length + 1)
      const stalled = proxy.arm(fault, skipped).then(() => sleep(stallMs))
      const ended = attempt(id).then(
        () => ids.committed.push(id),
        (error) => error.outcome === 'not-executed' && ids.aborted.push(id),
      )
      await Promise.race([ended, stalled])
      const hasStruck = proxy.resume()
      await ended
      // On a loaded machine an attempt may time out before it reaches the statement.
      if (!hasStruck && ids.committed.includes(id)) {
        expect(skipped).toBeGreaterThan(0)
        return ids
      }
    }
  throw new Error(`a commit has more than ${STATEMENTS_MAX} statements`)
}

/** Checks that the results of the attempts were true. */
function expectReported({ committed, aborted }, stored: number[]) {
  expect(stored).toEqual(expect.arrayContaining(committed))
  expect(stored.filter((id) => aborted.includes(id))).toEqual([])
}

const sorted = (ids) => [...new Set(ids)].sort((a, b) => a - b)

/** Faults at each statement of the commit of `run`, for one ORM on one dialect. */
export function itCommitsAtomicallyUnderFaults(name: string, dialect: string): void {
  async function open(hasOther: boolean) {
    const [log, shop] = [await openDatabase('postgres'), await openBehindProxy(name, dialect)]
    const other = hasOther ? await openShop('driver', 'postgres') : undefined
    const targets = { log: log.url, databases: { shop: shop.client, ...(other && { other: other.client }) } }
    const start = (options = {}) =>
      closing(connect({ ...targets, commitTimeoutMs: COMMIT_TIMEOUT_MS, ...options }))
    const order = async (tx, id) => {
      const client = await tx.use(shop.client)
      await shop.insert(client, id)
      await shop.raw(client, TARGET)
    }
    return { shop, other, targets, start, order }
  }

  it(`confirms a saga if and only if its pivot has its data, seed ${firstSeed}`, async () => {
    const { shop, start, order } = await open(false)
    const transactions = await start()
    const [paid, confirmed, cancelled] = [[], [], []]
    const records = (ids) => async (id) => void ids.push(id)
    const step = transactions.step('pay', {
      action: records(paid),
      confirm: records(confirmed),
      cancel: records(cancelled),
    })
    await transactions.pivotsOpened
    const ids = await withEachFault(shop.proxy, 1.5 * COMMIT_TIMEOUT_MS, (id) =>
      transactions.run(async (tx) => {
        await tx.call(step, id)
        await order(tx, id)
      }),
    )
    await expect.poll(() => sorted([...confirmed, ...cancelled])).toEqual(paid)
    const stored = await shop.ids()
    expect([sorted(confirmed), sorted(cancelled)]).toEqual([
      stored,
      paid.filter((id) => !stored.includes(id)),
    ])
    expectReported(ids, stored)
  })

  it(`commits in both databases or in neither, seed ${firstSeed}`, async () => {
    const { shop, other, targets, start, order } = await open(true)
    const transactions = await start({ leaseMs: 5_000 })
    const ids = await withEachFault(shop.proxy, 1.5 * COMMIT_TIMEOUT_MS, (id) =>
      transactions.run(async (tx) => {
        await other.insert(await tx.use(other.client), id)
        await order(tx, id)
      }),
    )
    await expect.poll(() => listInDoubt(targets), { interval: 200 }).toEqual([])
    const stored = await shop.ids()
    expect(await other.ids()).toEqual(stored)
    expectReported(ids, stored)
  })

  // Prisma and Kysely keep their connections.
  if (!/^(?:prisma|kysely)/.test(name))
    it('destroys a connection that goes silent at the start or at the commit of a branch', async () => {
      const { shop, start, order } = await open(false)
      const transactions = await start({ timeoutMs: 2_000 })
      await transactions.pivotsOpened
      const begin = dialect === 'postgres' ? 'fenbu.begun' : '@@innodb_lock_wait_timeout'
      for (const [id, mark] of [begin, TARGET].entries()) {
        const struck = shop.proxy.arm('stall-reply', 0, mark)
        await expectFailure(
          transactions.run((tx) => order(tx, id)),
          /^(?:TX_ABORTED|TX_OUTCOME_UNKNOWN) /,
        )
        await (await struck).closed
        shop.proxy.resume()
      }
      expect(await shop.ids()).toEqual([])
    })
}

/** Faults at each statement of the inbox and the outbox, for one ORM on one dialect. */
export function itHandlesMessagesAtomicallyUnderFaults(name: string, dialect: string): void {
  it(`stores the change, the inbox row and the event together or not at all, seed ${firstSeed}`, async () => {
    const { client, proxy, insert, raw, ids, query } = await openBehindProxy(name, dialect)
    const down = { ...recordingTopic(), publish: () => Promise.reject(new Error('the broker is down')) }
    const inbox = await closing(openInbox(client))
    const outbox = await openOutbox(client, { service: 'shop', topics: [down] })
    // Without its relay, the events stay in the table.
    await outbox.close()
    const handle = inbox.idempotent('shop', async (id, tx) => {
      await raw(tx, TARGET)
      await insert(tx, id)
      await outbox.publish(tx, down, id)
    })
    const attempts = await withEachFault(proxy, 20, (id) => handle(id, { messageId: String(id) }))
    const column = async (sql) => sorted((await query(sql)).map(({ id }) => Number(String(id))))
    const state = async () => [
      await ids(),
      await column('select gid as id from fenbu_barrier'),
      await column('select event as id from fenbu_event'),
    ]
    const [stored, ...others] = await state()
    expect(others).toEqual([stored, stored])
    expectReported(attempts, stored)
    for (const id of attempts.all) await handle(id, { messageId: String(id) })
    expect(await state()).toEqual([attempts.all, attempts.all, attempts.all])
  })

  // Prisma, Kysely and postgres-js keep their connections.
  if (!/^(?:prisma|kysely|drizzlePostgresJs)/.test(name))
    it("destroys a silent connection when one of the relay's statements is abandoned", async () => {
      const { client, proxy, ids } = await openBehindProxy(name, dialect)
      const database = await LocalDatabase.open('test', client, {})
      // More than a pool has connections.
      for (let id = 0; id < 12; id++) {
        const deadline = new AbortController()
        // On MySQL the insert commits by itself once it is sent, so the stall begins one statement earlier.
        const struck = proxy.arm('stall-request', 0, dialect === 'mysql' ? 'commit and' : 'isolation level')
        if (dialect === 'mysql') await (await database.open()).query('do 0')
        const inserting = (await database.open(deadline.signal)).query(`insert into item values (${id})`)
        const { closed } = await struck
        deadline.abort(new Error('too late'))
        await expect(inserting).rejects.toThrow('too late')
        await closed
        proxy.resume()
      }
      await (await database.open()).query('insert into item values (12)')
      expect(await ids()).toEqual([12])
    })
}
