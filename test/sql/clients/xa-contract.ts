import { fork } from 'node:child_process'
import { once } from 'node:events'
import { expect, it } from 'vitest'
import { connect, listInDoubt } from '../../../src/transaction/index.ts'
import {
  closing,
  DUPLICATE_KEY,
  expectFailure,
  failWhileWriting,
  openDatabase,
  openShop,
  recordingTopic,
} from './databases.ts'
import { failAtQueryTimeout } from './query-timeout.ts'

const DECLINED = new Error('declined')

/** The contract of `tx.use`, for one ORM on one dialect. */
export function itJoinsDistributedTransactions(name: string, dialect: string): void {
  async function open() {
    const [log, left, right] = [
      await openDatabase('postgres'),
      await openShop(name, dialect),
      await openShop(name, dialect),
    ]
    const targets = { log: log.url, databases: { left: left.client, right: right.client } }
    return {
      log,
      left,
      right,
      targets,
      start: (options = {}) => closing(connect({ ...targets, ...options })),
      ids: async () => [await left.ids(), await right.ids()],
      insertInBoth: async (tx, id) => {
        for (const orm of [left, right]) await orm.insert(await tx.use(orm.client), id)
      },
    }
  }

  it('commits in both databases, or after a throw in neither', async () => {
    const { start, ids, insertInBoth, left } = await open()
    const topic = recordingTopic()
    const transactions = await start({ service: 'shop', topics: [topic], keys: { database: left.client } })
    const failing = transactions.run(async (tx) => {
      await insertInBoth(tx, 0)
      await tx.publish(topic, 'never')
      throw DECLINED
    })
    await expect(failing).rejects.toBe(DECLINED)
    // More than a pool has connections, so a leak would show.
    const all = Array.from({ length: 12 }, (_, at) => at + 1)
    for (const id of all) await transactions.run((tx) => insertInBoth(tx, id))
    for (const _ of [1, 2]) await transactions.run({ key: 'request' }, (tx) => tx.publish(topic, 'once'))
    await expect.poll(topic.events).toEqual(['once'])
    expect([await ids(), transactions.problems]).toEqual([[all, all], []])
  })

  it('commits as the pivot of a saga, unless recovery has fenced it', async () => {
    const { start, left } = await open()
    const transactions = await start({ databases: { left: left.client } })
    const done = []
    const does = (what) => async (id) => void done.push(`${what} ${id}`)
    const step = transactions.step('pay', {
      async action() {},
      confirm: does('confirm'),
      cancel: does('cancel'),
    })
    await transactions.pivotsOpened
    const buy = (id, isFenced) =>
      transactions.run(async (tx) => {
        await tx.call(step, id)
        for (const op of isFenced ? ['action', 'cancel'] : [])
          await left.query(`insert into fenbu_barrier (gid, branch, op) values ('${tx.gid}', '0', '${op}')`)
        await left.insert(await tx.use(left.client), id)
      })
    await expect(buy(1, true)).rejects.toThrow('another process has recovered')
    await buy(2, false)
    await expect.poll(() => done.toSorted()).toEqual(['cancel 1', 'confirm 2'])
    expect([await left.ids(), (await left.query('select op from fenbu_barrier')).length]).toEqual([[2], 3])
  })

  it("lets the ORM's nested transactions roll back alone, and commit only with the outer one", async () => {
    const { start, ids, insertInBoth, left } = await open()
    const transactions = await start()
    const work = async (tx) => {
      await insertInBoth(tx, 1)
      const client = await tx.use(left.client)
      await left.nested(client, (inner) => left.insert(inner, 2))
      const failing = left.nested(client, (inner) =>
        left.insert(inner, 3).then(() => Promise.reject(DECLINED)),
      )
      await expect(failing).rejects.toBe(DECLINED)
      await expectFailure(
        left.nested(client, (inner) => left.insert(inner, 1)),
        DUPLICATE_KEY,
      )
      await left.raw(client, 'commit')
      await left.insert(client, 4)
      expect(await ids()).toEqual([[], []])
    }
    await expect(transactions.run((tx) => work(tx).then(() => Promise.reject(DECLINED)))).rejects.toBe(
      DECLINED,
    )
    expect(await ids()).toEqual([[], []])
    await transactions.run(work)
    expect(await ids()).toEqual([[1, 2, 4], [1]])
  })

  it('refuses the client after the end of the transaction, also after a timeout', async () => {
    const { start, ids, insertInBoth, left } = await open()
    const transactions = await start()
    const [committed] = await transactions.run(async (tx) => [await tx.use(left.client)])
    await expectFailure(left.insert(committed, 1), /TX_OVER/)

    let timedOut: unknown
    const hanging = (await start({ timeoutMs: 2_000 })).run(async (tx) => {
      timedOut = await tx.use(left.client)
      await insertInBoth(tx, 2)
      await new Promise(() => {})
    })
    await expect(hanging).rejects.toMatchObject({ code: 'TX_ABORTED' })
    await expectFailure(left.insert(timedOut, 3), /TX_OVER/)
    await transactions.run((tx) => insertInBoth(tx, 2))
    expect(await ids()).toEqual([[2], [2]])
  })

  it('commits nothing of a write that is in flight when the function fails', async () => {
    const { start, left } = await open()
    const transactions = await start()
    const writers = []
    for (const id of [0, 10, 20, 30, 40]) {
      const failing = transactions.run(async (tx) =>
        failWhileWriting(left, await tx.use(left.client), id, writers),
      )
      await expect(failing).rejects.toThrow('declined')
    }
    await Promise.all(writers)
    await transactions.close()
    expect(await left.ids()).toEqual([])
  })

  it('rolls back both databases if a connection is lost, and does not reuse that connection', async () => {
    const { start, ids, insertInBoth, left } = await open()
    const transactions = await start()
    const kill =
      dialect === 'postgres' ? 'select pg_terminate_backend(pg_backend_pid())::text' : 'kill connection_id()'
    const losing = transactions.run(async (tx) => {
      await insertInBoth(tx, 1)
      await left.raw(await tx.use(left.client), kill).catch(() => {})
    })
    await expect(losing).rejects.toMatchObject({ code: 'TX_ABORTED' })
    for (const id of [1, 2, 3]) await transactions.run((tx) => insertInBoth(tx, id))
    expect(await ids()).toEqual([
      [1, 2, 3],
      [1, 2, 3],
    ])
  })

  if (dialect === 'postgres')
    it('does not let the next transaction commit one whose ROLLBACK has timed out', async () => {
      const { start, left } = await open()
      const transactions = await start()
      const run = (work) => transactions.run(async (tx) => work(await tx.use(left.client)))
      await failAtQueryTimeout(left, run)
      await run((tx) => left.insert(tx, 3))
      await run((tx) => left.insert(tx, 1))
      expect(await left.ids()).toEqual([1, 3])
    })

  it('reports a lock timeout as TX_CONFLICT', async () => {
    const { start, ids, insertInBoth } = await open()
    const transactions = await start({ lockTimeoutMs: 200 })
    await transactions.run(async (tx) => {
      await insertInBoth(tx, 1)
      const second = transactions.run({ independent: true }, (other) => insertInBoth(other, 1))
      await expect(second).rejects.toMatchObject({ code: 'TX_CONFLICT' })
    })
    expect(await ids()).toEqual([[1], [1]])
  })

  it.each([
    ['before', []],
    ['after', [1]],
  ])('recovers both branches after kill -9 %s the decision', async (moment, expected) => {
    const { start, ids, log, left, right, targets } = await open()
    const child = fork('test/sql/clients/dying-coordinator.mjs', [name, log.url, left.url, right.url, moment])
    expect(await once(child, 'close')).toEqual([null, 'SIGKILL'])
    expect(await listInDoubt(targets)).toMatchObject([{ databases: ['left', 'right'] }])
    await log.query('update fenbu_coordinator set lease_ends = now()')
    await start()
    await expect.poll(() => listInDoubt(targets), { interval: 200 }).toEqual([])
    expect(await ids()).toEqual([expected, expected])
  })

  it('refuses a write that bypasses the open transaction', async () => {
    const { start, insertInBoth, ids, left, right } = await open()
    const transactions = await start()
    await transactions.run(async (tx) => {
      await expectFailure(left.insert(left.client, 1), /TX_BYPASSED.*tx\.use/)
      await insertInBoth(tx, 2)
      await expectFailure(
        right.transaction((second) => right.insert(second, 3)),
        /TX_BYPASSED/,
      )
    })
    await left.insert(left.client, 4)
    expect(await ids()).toEqual([[2, 4], [2]])
  })
}
