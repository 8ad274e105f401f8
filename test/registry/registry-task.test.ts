import { expect, it } from 'vitest'
import { sleep } from '../../src/platform/base/index.ts'
import { registryTask } from '../../src/registry/registry-task.ts'
import { virtualTaskWorld } from '../task-world.ts'

it('a registry task reports a run that passes its deadline, and doubles the deadline until a slow run completes', async () => {
  const { world, reports, reporter, until } = virtualTaskWorld()
  const run = async (signal) => void (await sleep(world.timers, 100_000, signal))
  const task = registryTask({ run, failed: reporter.failed }, world)
  task.wake()
  await until(200_000)
  expect(task.problem).toBeUndefined()
  task.wake()
  await until(230_000)
  expect(reports.map((report) => /within (\d+) ms/.exec(report)?.[1])).toEqual(['30000', '60000', '30000'])
})
