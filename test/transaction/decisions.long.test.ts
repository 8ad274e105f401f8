import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import type { CoordinationClient } from '../../src/coordination/index.ts'
import type { WriteId } from '../../src/protocols/consensus/index.ts'
import { coordinationError } from '../../src/protocols/zookeeper/index.ts'
import { NODE_WORLD } from '../../src/sql/world.ts'
import { startServer, type TestServer } from '../../src/testing/index.ts'
import { DecisionWriter } from '../../src/transaction/coordinator/decision-writer.ts'
import { listInDoubt, openSqlite } from '../../src/transaction/index.ts'
import { HOLDERS, SAGAS } from '../../src/transaction/log/zookeeper/log-tree.ts'
import {
  clockPasses,
  commitOf,
  epochOf,
  itIsALogOfDecisions,
  join,
  LEASE_MS,
  viewOf,
} from './decisions-contract.ts'
import { add, move, openFileBank } from './file-bank.ts'
import { altered, itKeepsALogInItsTree, openTree } from './tree-log.ts'

let server: TestServer
beforeAll(async () => {
  server = await startServer({ only: ['coordination'], tickMs: 2_000 })
})
afterAll(() => server.close())

const STEP = { number: 1, name: 'take', input: '1', hasConfirm: false }

describe('the log in an SQLite file', () => {
  itIsALogOfDecisions(async () => {
    const log = await openSqlite((await openFileBank()).log)
    onTestFinished(() => log.close())
    return {
      log,
      later: (ms) => log.query('update fenbu_coordinator set lease_ends_ms = lease_ends_ms - $1', [ms]),
    }
  })

  it('begins no transaction under an id whose epoch is ahead of the clock', async () => {
    const log = await openSqlite((await openFileBank()).log)
    onTestFinished(() => log.close())
    const decisions = await join(log)
    const first = await decisions.acquire()
    await first.release(false)
    await log.query('update fenbu_coordinator set epoch = epoch + $1, lease_ends_ms = 0', [LEASE_MS])
    expect((await decisions.acquire()).name).not.toBe(first.name)
    expect((await decisions.acquireExpired([], [])).map(epochOf)).toEqual([epochOf(first) + LEASE_MS + 1])
  })
})

describe('the log in the tree of fenbu', () => {
  itKeepsALogInItsTree(() => server.url)

  it('commits once where the answer to the decision is lost', async () => {
    const [bank, { log }] = [await openFileBank(), openTree(server.url)]
    const multi = vi.fn(log.multi)
    const transactions = await bank.start({ log: altered(log, { multi }) })
    multi.mockClear().mockImplementationOnce(async (steps) => {
      await log.multi(steps)
      throw coordinationError('COORDINATION_CONNECTION_LOSS', 'the connection ended before the reply')
    })
    await move(transactions, bank)
    expect([multi.mock.calls.length, await bank.balances()]).toEqual([2, [90, 110]])
  })

  it('does not conclude from a lagging server that a saga does not exist', async () => {
    const { log } = openTree(server.url)
    const { client, moveOn } = lagging(log)
    const { sagas } = await join(client)
    await sagas.add('a/1/1', [STEP])
    moveOn()
    expect(await sagas.decide('a/1/1', 'confirm')).toMatchObject({ decision: 'confirm' })
    moveOn()
    expect(await sagas.decisionOf('a/1/1')).toBe('confirm')
  })

  it('takes over nothing with what a new session has read from a server that lags', async () => {
    const { log, later } = openTree(server.url)
    const lease = await (await join(log)).acquire()
    await lease.write([commitOf(lease, 1)])
    await later(LEASE_MS + 1)
    const { client, moveOn } = lagging(log)
    const children: CoordinationClient['children'] = (path) => {
      if (path.endsWith(lease.name)) moveOn()
      return client.children(path)
    }
    const next = await join(altered(client, { children }))
    await expect(next.acquireExpired([], [])).rejects.toMatchObject({ code: 'TX_UNAVAILABLE' })
  })

  it('lists a coordinator whose lease is taken over during the read', async () => {
    const { log } = openTree(server.url)
    const decisions = await join(log)
    const first = await decisions.acquire()
    await first.release(false)
    await clockPasses(epochOf(first))
    const get = vi.fn(log.get).mockImplementationOnce((path) => decisions.acquire().then(() => log.get(path)))
    const listed = await (await viewOf(altered(log, { get }))).coordinators([])
    expect(listed).toMatchObject([{ name: first.name, lives: true }])
  })

  it('has one lease owner, and repeats no epoch, after a backup was restored', async () => {
    const { log } = openTree(server.url)
    const decisions = await join(log)
    const holder = async (): Promise<string> => `${HOLDERS}/${(await log.children(HOLDERS)).children[0]}`
    const first = await decisions.acquire()
    await first.release(true)
    await clockPasses(epochOf(first))
    const backup = { path: await holder(), ...(await log.get(await holder())) }
    const before = await decisions.acquire()
    await log.delete(await holder())
    await log.create(backup.path, backup.data)
    await clockPasses(epochOf(before))
    const after = await decisions.acquire()
    expect([after.name, epochOf(after) > epochOf(before)]).toEqual([before.name, true])
    expect(await before.write([commitOf(before, 1)])).toBe(false)
  })

  it('takes over nothing once a backup was restored under it', async () => {
    const { log } = openTree(server.url)
    const call = vi.fn(log.call.bind(log))
    const decisions = await join(altered(log, { call: call as never }))
    call.mockResolvedValue({ stat: { dataLength: 0, mzxid: 1n << 52n } })
    await expect(decisions.acquireExpired([], [])).rejects.toMatchObject({ code: 'TX_LOG_COPIED' })
  })

  it('reassigns steps that were leased before the clock was set back', async () => {
    const { log, later } = openTree(server.url)
    const { sagas } = await join(log)
    await sagas.add('a/1/1', [STEP])
    await sagas.decide('a/1/1', 'cancel')
    await later(-LEASE_MS)
    expect(await sagas.leaseDue([STEP.name])).toHaveLength(1)
  })

  it('reads neither sagas that wait nor those that end soon, however often it polls', async () => {
    const { log, later } = openTree(server.url)
    const [get, children] = [vi.fn(log.get), vi.fn(log.children)]
    const [{ sagas: others }, { sagas }] = [await join(log), await join(altered(log, { get, children }))]
    const stuck = Array.from({ length: 20 }, (_, number) => `a/1/${number + 1}`)
    for (const gid of stuck) {
      await others.add(gid, [STEP])
      await others.postpone((await others.decide(gid, 'cancel'))!, [STEP], 100_000, 'away')
    }
    await sagas.leaseDue([STEP.name])
    for (const call of [get, children]) call.mockClear()
    expect([await sagas.leaseDue([STEP.name]), await sagas.undecided()]).toEqual([[], []])
    expect(new Set(await sagas.gids(10_000))).toEqual(new Set(stuck))
    expect(children).not.toHaveBeenCalled()
    await others.add('b/1/1', [STEP])
    await sagas.leaseDue([STEP.name])
    expect(get.mock.calls.filter(([path]) => path !== SAGAS)).toEqual([])
    expect(await sagas.undecided()).toEqual(['b/1/1'])
    await later(100_000)
    expect(await sagas.leaseDue([STEP.name])).toHaveLength(stuck.length)
    // By their stored times these are due too.
    expect(await others.leaseDue([STEP.name])).toEqual([])
  })

  it('leases sagas that were open, had other steps or did not exist at its last poll', async () => {
    const { log, later } = openTree(server.url)
    const [{ sagas: others }, { sagas }] = [await join(log), await join(log)]
    await others.add('a/1/1', [STEP])
    await others.add('a/1/2', [{ ...STEP, name: 'unknown' }])
    const foreign = await others.decide('a/1/2', 'cancel')
    await sagas.leaseDue([STEP.name])
    await others.add('a/1/3', [STEP])
    await sagas.leaseDue([STEP.name])
    await others.postpone(foreign!, [STEP], 0, 'away')
    for (const gid of ['a/1/1', 'a/1/3']) await others.decide(gid, 'cancel')
    await later(120_000)
    expect(await sagas.leaseDue([STEP.name])).toHaveLength(3)
  })

  it('completes no prepared branch when it is lost, and reports that', async () => {
    const [bank, { log }] = [await openFileBank(), openTree(server.url)]
    const transactions = await bank.start({ log })
    const moved = transactions.run(async (tx) => {
      await add(tx, bank.left, -10)
      await add(tx, bank.right, 10)
      await removeAll(log, '/fenbu')
    })
    await expect(moved).rejects.toMatchObject({ code: 'TX_ABORTED' })
    await expect(move(transactions, bank)).rejects.toThrow('there is no decision log')
    const targets = { log, databases: { left: bank.left, right: bank.right } }
    await expect(listInDoubt(targets)).rejects.toMatchObject({ code: 'TX_LOG_LOST' })
    expect((await bank.start({ log })).problems.join()).toContain('which the log does not know')
    expect(await listInDoubt(targets)).toMatchObject([{ state: 'unknown', databases: ['left', 'right'] }])
  })

  it('takes more decisions at a time than a packet holds', async () => {
    const lease = await (await join(openTree(server.url).log)).acquire()
    const participants = Array(20).fill('d'.repeat(60))
    const answers: boolean[] = []
    const writer = new DecisionWriter(lease, NODE_WORLD, (_, isAccepted) => answers.push(isAccepted))
    onTestFinished(async () => void (await writer.close()))
    for (let id = 1; id <= 1_000; id++)
      writer.write({ id: id as WriteId, forced: true, records: [{ ...commitOf(lease, id), participants }] })
    await vi.waitUntil(() => answers.length === 1_000 || writer.problem, { timeout: 60_000 })
    expect(answers).toEqual(Array(1_000).fill(true))
  })

  it('refuses steps that are too large or too many to be read again', async () => {
    const { log } = openTree(server.url)
    const { sagas } = await join(log)
    const full = { code: 'TX_LOG_FULL', outcome: 'not-executed' }
    await expect(sagas.add('a/1/1', [{ ...STEP, input: 'x'.repeat(600_000) }])).rejects.toMatchObject(full)
    const another = {
      type: 'create',
      path: `${SAGAS}/`,
      data: new Uint8Array(),
      mode: 'persistent-sequential',
    }
    for (let thousands = 0; thousands < 10; thousands++) await log.multi(Array(1_000).fill(another))
    await expect(sagas.add('a/1/1', [STEP])).rejects.toMatchObject(full)
  })
})

/** After `moveOn` the client has a new session, with a server that knows no node until something is written through it. */
function lagging(log: CoordinationClient): { readonly client: CoordinationClient; moveOn(): void } {
  let [id, lags] = [1n, false]
  return {
    client: altered(log, {
      get session() {
        return { id, timeoutMs: 10_000, count: Number(id) }
      },
      get: (path) => log.get(lags ? '/not-yet' : path),
      set(...values) {
        lags = false
        return log.set(...values)
      },
    }),
    moveOn() {
      id++
      lags = true
    },
  }
}

async function removeAll(client: CoordinationClient, path: string): Promise<void> {
  for (const name of (await client.children(path)).children) await removeAll(client, `${path}/${name}`)
  await client.delete(path)
}
