import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/lock/index.ts'
import { fenbu } from '../cli/command-line.ts'

export function locksContract(urlOf: () => Promise<string>): void {
  it('fenbu locks lists holders with their tokens, and waiters in order', async () => {
    const [url, prefix] = [await urlOf(), randomUUID()]
    const list = async (...args) =>
      (await fenbu('locks', ...args, '--url', url, '--timeout-ms', '60000')).stdout
    const listed = async () => JSON.parse(await list(prefix, '--json'))
    const [locks, other] = [connect(url), connect(url)]
    onTestFinished(() => Promise.all([locks.close(), other.close()]))
    const name = `${prefix}/键盘 {*}%`
    const lease = await locks.lock(name)
    const waiting = other.lock(name, { timeoutMs: 240_000 })
    const permits = [await locks.permit(`${prefix}/pool`, 2), await other.permit(`${prefix}/pool`, 2)]
    const owner = `${hostname()}:${process.pid}`
    await expect.poll(listed).toMatchObject([
      {
        name: `${prefix}/pool`,
        kind: 'semaphore',
        holders: [
          { mode: 'permit', process: owner },
          { mode: 'permit', process: owner },
        ],
        waiterCount: 0,
      },
      {
        name,
        kind: 'lock',
        holders: [{ mode: 'exclusive', process: owner }],
        waiters: [{ mode: 'exclusive', process: owner }],
        waiterCount: 1,
      },
    ])
    const [, { holders, waiters }] = await listed()
    expect(holders[0].token).toBe(lease.token?.value.toString())
    expect(await list(name)).toContain(`${name}\tlock\tholds\texclusive\t${lease.token?.value ?? '-'}\t`)
    await Promise.all([lease, ...permits].map((held) => held.close()))
    const next = await waiting
    expect(await listed()).toMatchObject([{ name, holders: [{ id: waiters[0].id }], waiters: [] }])
    await next.close()
    expect(await listed()).toEqual([])
  })
}
