// The faults of processes.crash.interop.test.ts on the other databases. The deep run repeats this file on MySQL.
import { describe, it } from 'vitest'
import { sharedMariaDb } from '../../interop/shared-engines.ts'
import { sqliteUrl } from './deployments.ts'
import { expectRecovery, FAULTS, tasksOf } from './process-faults.ts'
import { expectOneRunPerTick } from './ticks.ts'

/** These databases get their faults one after another, and all of them together can outlast the timeout of a test. */
const POINTS_PER_TEST = 18

describe.each([
  ['mysql', async () => (await sharedMariaDb()).url, FAULTS],
  // SQLite has no connection that could break.
  ['sqlite', sqliteUrl, ['killed', 'frozen']],
])('on %s', (dialect, newUrl, faults) => {
  describe.each(faults)('each effect remains once or is undone when a worker is %s at any write', (fault) => {
    const tasks = tasksOf(fault, dialect)
    const firsts = [...tasks.keys()].filter((index) => index % POINTS_PER_TEST === 0)
    it.each(firsts)('from point %i', async (first) => {
      await expectRecovery(await newUrl(), tasks.slice(first, first + POINTS_PER_TEST))
    })
  })

  it('each tick has one run while processes are killed', async () => {
    await expectOneRunPerTick(await newUrl(), 'skip')
  })
})
