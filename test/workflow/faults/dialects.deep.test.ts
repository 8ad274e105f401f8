// The faults of processes.crash.interop.test.ts on the other databases. The deep run repeats this file on MySQL.
import { describe, it } from 'vitest'
import { sharedMariaDb } from '../../interop/shared-engines.ts'
import { sqliteUrl } from './deployments.ts'
import { expectRecovery, FAULTS, tasksOf } from './process-faults.ts'
import { expectOneRunPerTick } from './ticks.ts'

describe.each([
  ['mysql', async () => (await sharedMariaDb()).url, FAULTS],
  // SQLite has no connection that could break.
  ['sqlite', sqliteUrl, ['killed', 'frozen']],
])('on %s', (dialect, newUrl, faults) => {
  it.each(faults)('each effect remains once or is undone when a worker is %s at any write', async (fault) => {
    await expectRecovery(await newUrl(), tasksOf(fault, dialect))
  })

  it('each tick has one run while processes are killed', async () => {
    await expectOneRunPerTick(await newUrl(), 'skip')
  })
})
