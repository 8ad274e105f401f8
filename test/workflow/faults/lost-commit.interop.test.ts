import { it, onTestFinished } from 'vitest'
import { namedWait } from '../../named-wait.ts'
import { startRelay } from '../../platform/engines/relay.ts'
import { closing } from '../../platform/orm/databases.ts'
import { expectConsistent, openChecker } from './checker.ts'
import { openDatabase } from './databases.ts'
import { postgresUrl } from './deployments.ts'
import { openWorker, placeOrder } from './workload.ts'
import { watchWrites } from './write-watcher.ts'

it('PostgreSQL unlocks a run whose worker goes silent just before the commit of a transaction', async () => {
  const url = await postgresUrl()
  const checker = await openChecker(url)
  const relay = await closing(startRelay(url))
  const database = await closing(openDatabase(relay.url))
  const silenced = new Promise((resolve) =>
    watchWrites(database, ({ write, phase }) => {
      if (write === 'transaction' && phase === 'during') resolve(relay.silence())
    }),
  )
  const first = await closing(openWorker(database))
  onTestFinished(() => {
    relay.acceptConnections()
    relay.dropConnections()
  })

  const order = { id: 'order', ending: 'prepaid' }
  await first.define().start(order.id, order)
  await silenced
  const successor = await closing(openWorker(await closing(openDatabase(url, 1))))
  await namedWait('the takeover', placeOrder(successor.define(), order))
  await expectConsistent(checker, { order: 'completed' })
})
