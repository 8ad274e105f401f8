import { fork } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/lock/index.ts'
import { programPath } from '../built-package.ts'
import { startEmbedded } from '../coordination/embedded-engine.ts'
import {
  sharedEtcd,
  sharedMariaDb,
  sharedPostgres,
  sharedRedis,
  sharedZooKeeper,
} from '../interop/shared-engines.ts'

describe.each([
  ['a fenbu server', startEmbedded],
  ['ZooKeeper', sharedZooKeeper],
  ['etcd', sharedEtcd],
  ['PostgreSQL', sharedPostgres],
  ['MariaDB', sharedMariaDb],
  ['Redis', sharedRedis],
])('a hot lock on %s', (_, start) => {
  it.each([
    [2_000, 1],
    [50, 40],
  ])(
    'serves or times out %i waiters in each of %i processes, and no other lease ends',
    { timeout: 300_000 },
    async (waiters, processes) => {
      const { url, stop } = await start()
      onTestFinished(stop)
      const name = randomUUID()
      const children = []
      onTestFinished(() => {
        for (const child of children) child.kill('SIGKILL')
      })
      // Forty starts at once would starve the renewals of the first processes.
      while (children.length < processes) {
        children.push(fork(programPath('test/lock/waiters-process.mjs'), [url, name, String(waiters)]))
        await once(children.at(-1), 'message')
      }

      const reports = await Promise.all(
        children.map(async (child) => {
          child.send('begin')
          return (await once(child, 'message'))[0]
        }),
      )
      const results = reports.flatMap((report) => report.results)
      expect(results.filter((result) => result !== 'served' && result !== 'LOCK_TIMEOUT')).toEqual([])
      expect(results).toContain('served')
      expect(reports.filter((report) => !report.keptUnrelated)).toHaveLength(0)

      const locks = connect(url)
      onTestFinished(() => locks.close())
      expect((await locks.lock(name, { timeoutMs: 60_000 })).isHeld()).toBe(true)
    },
  )
})
