import { it } from 'vitest'
import { repeatsInDeepRun } from '../../effort.ts'
import { postgresUrl } from './deployments.ts'
import { expectRecovery, FAULTS, tasksOf } from './process-faults.ts'
import { expectOneRunPerTick } from './ticks.ts'

it.each(FAULTS)('each effect remains once or is undone when a worker is %s at any write', async (fault) => {
  await expectRecovery(await postgresUrl(), tasksOf(fault, 'postgres'))
})

it.each(['skip', ...repeatsInDeepRun('allow')])(
  'each tick has one run while processes are killed, with overlap: %s',
  async (overlap) => {
    await expectOneRunPerTick(await postgresUrl(), overlap)
  },
)
