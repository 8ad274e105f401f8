import { expect, it, onTestFinished, vi } from 'vitest'
import { replay } from '../../src/lock/engines/mysql/journal.ts'
import { MysqlEngine } from '../../src/sql/connection/mysql/engine.ts'
import { startReplicatedMySql } from '../interop/mysql-failover.ts'
import { waitFor } from '../production/wait-for.ts'
import { open } from './mysql-cases.ts'
import { queryOnce } from './mysql-servers.ts'

const GRANTS_PER_PRIMARY = 30

/** Three clients take one lock in turn. `tokens` has those of the valid leases, in the order of their grants. */
function startLoad(url) {
  const load = { tokens: [], overlaps: 0 }
  const stopped = new AbortController()
  const leases = new Set()
  const work = async (locks) => {
    while (!stopped.signal.aborted) {
      const lease = await locks.lock('hot', { signal: stopped.signal }).catch(() => undefined)
      if (lease?.isHeld()) {
        load.overlaps += [...leases].filter((other) => other.isHeld()).length
        load.tokens.push(lease.token)
      }
      if (lease) leases.add(lease)
      await new Promise(setImmediate)
      await lease?.close()
      leases.delete(lease)
    }
  }
  const working = Promise.all([1, 2, 3].map(() => work(open(url, { ttlMs: 3_000 }))))
  const stop = () => {
    stopped.abort()
    return working
  }
  onTestFinished(stop)

  const advance = () => {
    const wanted = load.tokens.length + GRANTS_PER_PRIMARY
    return waitFor('further grants', () => load.tokens.length >= wanted)
  }
  return Object.assign(load, { advance, stop })
}

/**
 * Queues a waiter that stays connected to the current primary, with an account that `read_only` does not restrict. The returned
 * function runs after the demotion: the holder then renews its entry elsewhere, so that the entry expires on this server.
 */
async function waitOnCurrentPrimary(url) {
  const [{ port }] = await queryOnce(url, 'select @@port as port')
  const direct = Object.assign(new URL(url), { port, username: 'root' }).href
  const entries = async () => {
    const [{ journal }] = await queryOnce(direct, `select journal from fenbu_lock where queue = 'lock:job'`)
    return replay(String(journal)).entries
  }

  await open(url, { ttlMs: 3_000 }).lock('job')
  const stopped = new AbortController()
  const waiting = open(direct, { ttlMs: 600_000 }).lock('job', { signal: stopped.signal })
  const outcome = waiting.then(
    () => 'granted',
    () => 'not granted',
  )
  await waitFor('the waiter to be queued', async () => (await entries()).length === 2)

  return async () => {
    const [{ ends }] = await entries()
    await waitFor("the holder's entry to expire", () => Date.now() > ends)
    const read = vi.spyOn(MysqlEngine.prototype, 'read')
    onTestFinished(() => read.mockRestore())
    const polls = () => read.mock.contexts.filter((engine) => engine.url.includes(`:${port}/`)).length
    await Promise.race([outcome, waitFor('two polls', () => polls() >= 2 || stopped.signal.aborted)])
    stopped.abort()
    return await outcome
  }
}

export function itSurvivesFailovers(engine) {
  it(`tokens on ${engine} rise through a switchover and a crash, and a demoted primary grants no lock or number`, async () => {
    const servers = await startReplicatedMySql(engine, { replicas: 2 })
    onTestFinished(() => servers.close())
    const outcomeOfWaiter = await waitOnCurrentPrimary(servers.url)
    const load = startLoad(servers.url)
    await load.advance()
    // `read_only` does not restrict root, whose connection stays open after the switchover.
    const counterOfRoot = open(servers.url.replace('shop@', 'root@')).counter('invoice')
    expect(await counterOfRoot.add(1)).toBe(1)

    await servers.switchOver()
    await load.advance()
    expect(await outcomeOfWaiter()).toBe('not granted')
    expect([await open(servers.url).counter('invoice').add(1), await counterOfRoot.add(1)]).toEqual([2, 3])

    await servers.crashAndPromote()
    await load.advance()
    await load.stop()

    const values = load.tokens.map(({ value }) => value)
    expect(values).toEqual([...new Set(values)].sort())
    expect(new Set(load.tokens.map(({ domain }) => domain)).size).toBe(1)
    expect(load.overlaps).toBe(0)
  })
}
