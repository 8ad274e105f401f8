import { expect, it, onTestFinished } from 'vitest'
import { namedWait } from '../../named-wait.ts'
import { startRelay } from '../../platform/engines/relay.ts'
import { closing } from '../../sql/clients/databases.ts'
import { expectConsistent, openChecker } from './checker.ts'
import { openDatabase } from './databases.ts'
import { postgresUrl } from './deployments.ts'
import { openWorker, placeOrder } from './workload.ts'
import { watchWrites } from './write-watcher.ts'

async function silenceBeforeCommit(options = {}) {
  const url = await postgresUrl()
  const checker = await openChecker(url)
  const relay = await closing(startRelay(url))
  const database = await closing(openDatabase(relay.url))
  const silenced = new Promise((resolve) =>
    watchWrites(database, ({ write, phase }) => {
      if (write === 'transaction' && phase === 'during') resolve(relay.silence())
    }),
  )
  const first = await closing(openWorker(database, options))
  onTestFinished(() => {
    relay.acceptConnections()
    relay.dropConnections()
  })

  const order = { id: 'order', ending: 'prepaid' }
  await first.define().start(order.id, order)
  await silenced
  return { url, checker, order }
}

it('PostgreSQL unlocks a run whose worker goes silent just before the commit of a long transaction', async () => {
  const { checker } = await silenceBeforeCommit({ timeoutMs: 600_000 })
  const locked = checker.query('select id from fenbu_workflow for update')
  expect(await namedWait('the lock of the run', locked)).toEqual([{ id: 'order' }])
})

it('another worker takes over a run whose commit was lost', async () => {
  const { url, checker, order } = await silenceBeforeCommit()
  const successor = await closing(openWorker(await closing(openDatabase(url, 1))))
  await namedWait('the takeover', placeOrder(successor.define(), order))
  await expectConsistent(checker, { order: 'completed' })
})
