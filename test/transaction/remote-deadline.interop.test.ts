// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.

import { describe, expect, it, vi } from 'vitest'
import { Branch } from '../../src/transaction/resource/branch.ts'
import { openBehindProxy } from '../sql/clients/fault-contract.ts'
import { TARGET } from '../sql/clients/faulty-proxy.ts'
import { execute, GID, openTrade, REGRET } from './services-contract.ts'

describe.each(['postgres', 'mysql'])('a remote branch on %s destroys a silent connection', (dialect) => {
  async function open() {
    const { client, proxy, query } = await openBehindProxy('driver', dialect)
    await query('create table account (id int primary key, balance int)')
    await query('insert into account values (1, 100)')
    const trade = await openTrade(client, { commitTimeoutMs: 150 })
    /** Withholds the replies that follow the statement `mark` and `skipped` others, until that connection is closed. Resolves then. */
    const stall = (mark, skipped = 0) =>
      proxy.arm('stall-reply', skipped, mark).then(({ closed }) => closed.then(proxy.resume))
    const end = (wanted) => expect.poll(() => trade.part.fenbuPart(wanted, GID, 'secret')).toBe(wanted)
    return { ...trade, client, stall, end }
  }

  it.each([
    ['prepare', async () => {}, 'TX_ABORTED', 'within 300 ms (twice commitTimeoutMs)'],
    ['rollback of its work', () => Promise.reject(REGRET), 'RPC_INTERNAL', REGRET.message],
  ])('at the %s', async (_, then, code, message) => {
    const { client, part, hooks, books, stall, end, failures } = await open()
    const destroyed = stall(TARGET)
    hooks.within = (tx) => execute(tx, client, TARGET).then(then)
    await expect(part.take(10)).rejects.toMatchObject({ code })
    expect(failures).toMatchObject([{ message: expect.stringContaining(message) }])
    await destroyed
    await end('rolled back')
    expect(await books()).toEqual([100, 100, 0])
  })

  it.each([
    ['committed', 90],
    ['rolled back', 100],
  ])('when it is %s after its prepare', async (wanted, balance) => {
    const { part, books, stall, end } = await open()
    // On MySQL the prepare ends with a check of `read_only`.
    const destroyed = dialect === 'postgres' ? stall('prepare transaction') : stall('xa prepare', 1)
    // On a loaded machine the prepare itself could pass the deadline.
    const suspended = vi.spyOn(Branch.prototype, 'enforceDeadline').mockImplementation(() => {})
    await part.take(10).finally(() => suspended.mockRestore())
    await Promise.all([end(wanted), destroyed])
    expect(await books()).toEqual([100, balance, 0])
  })
})
