// The faults of processes.crash.interop.test.ts in the deployments of deployments.interop.test.ts.
import { describe, it } from 'vitest'
import { pgBouncerUrl, postgresUrl, serializableUrl, slowFinishUrl, synchronousPair } from './deployments.ts'
import { BATCH_SIZE, expectRecovery, FAULTS, tasksOf } from './process-faults.ts'

describe.each(FAULTS)('each effect remains once or is undone when a worker is %s at any write', (fault) => {
  const tasks = tasksOf(fault, 'postgres')

  it('with a pool of one', async () => {
    await expectRecovery(await postgresUrl(), tasks, { poolSize: 1 })
  })

  it('behind PgBouncer', async () => {
    // A frozen process keeps the server connection of its open transaction.
    await expectRecovery(await pgBouncerUrl(BATCH_SIZE + 3), tasks)
  })

  it('with the default isolation level serializable', async () => {
    await expectRecovery(await serializableUrl(), tasks)
  })

  it('with a finish that commits after the worker has given it up', async () => {
    const finishes = tasks.filter(({ point }) => point.write.endsWith('finish') && point.phase === 'after')
    await expectRecovery(await slowFinishUrl(), finishes)
  })

  // A pair fails over only once, so each batch has its own.
  const batches = [...tasks.keys()].filter((index) => index % BATCH_SIZE === 0)
  it.each(batches)('with a failover before the recovery, from point %i', async (first) => {
    const pair = await synchronousPair()
    const beforeRecovery = async () => {
      await pair.failOver()
      await pair.promote()
    }
    await expectRecovery(pair.url, tasks.slice(first, first + BATCH_SIZE), { beforeRecovery })
  })
})
