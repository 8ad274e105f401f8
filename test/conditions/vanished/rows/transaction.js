import assert from 'node:assert/strict'
import { closing } from '../../cell.js'
import { eventually, firstStart, onEngines, PAYMENT } from '../scenario.js'
import { compensates, openCoordinator, paysOnce, WITH_LOG } from '../transactions.js'

const PREPARE = /prepare transaction|xa prepare/
const DECISION = /insert into \S*fenbu_decision/
const STEP = /insert into \S*fenbu_(saga|step)/

const row = (names, run) => ({
  covers: names.map((name) => `transaction ${name}`),
  needs: WITH_LOG,
  // A known defect: a branch has its idle limit on Kysely too.
  needsErrorListeners: true,
  run,
})

const withMysqlLog = (run) => ({ engines: ['mysql'], log: 'mysql', clients: ['driver'], run })

async function openKeyedRun(process) {
  const coordinator = await openCoordinator(process)
  return (key, id) => coordinator.run({ key }, async (tx) => process.pay(await tx.use(process.client), id))
}

async function openHandler(process) {
  const { client, pay } = process
  const coordinator = await openCoordinator(process)
  const handle = coordinator.idempotent('billing', client, async (id, tx) => pay(await tx.use(client), id))
  return (messageId, id) => handle(id, { messageId })
}

async function openPublisher(process) {
  const topic = { name: 'paid', ordered: true, publish: async () => {} }
  const coordinator = await openCoordinator(process, { topics: [topic] })
  return (key, id) =>
    coordinator.run({ key }, async (tx) => {
      await process.pay(await tx.use(process.client), id)
      await tx.publish(topic, id, { key })
    })
}

const twoPhase = (statement) => async (scenario) => {
  const openPayer = async (process) => {
    const other = await process.openClient()
    const coordinator = await openCoordinator(process, { databases: { main: process.client, other } })
    return (key, id) =>
      coordinator.run({ key }, async (tx) => {
        await process.pay(await tx.use(process.client), id)
        await process.pay(await tx.use(other), id + 2)
      })
  }
  return paysTwoAccounts(scenario, await paysOnce(scenario, openPayer, statement, 'reply'))
}

/** A healthy caller uses the participant in each process. */
const participant = (statement) => async (scenario) => {
  const { serve } = await import('../../setups/rpc.js')
  const { healthy } = scenario
  const caller = await openCoordinator(healthy)
  const methodsOf = async (process) => {
    const client = await process.openClient()
    const coordinator = await openCoordinator({ ...process, client }, { databases: { stock: client } })
    return coordinator.participant(client, { pay: async (tx, id) => process.pay(await tx.use(client), id) })
  }
  const instances = { lost: await methodsOf(scenario.lost), healthy: await methodsOf(healthy) }

  // As with a registry, the calls go to the other instance once the first has vanished.
  const route = (name) => [
    name,
    (...values) => instances[scenario.network.cut ? 'healthy' : 'lost'][name](...values),
  ]
  const { dial } = await serve(Object.fromEntries(Object.keys(instances.lost).map(route)))
  const stock = caller.service('stock', dial())
  // Its last commit needs the provider, so it closes first.
  closing(caller)

  const pay = (key, id) =>
    caller.run({ key }, async (tx) => {
      await healthy.pay(await tx.use(healthy.client), id + 2)
      await stock.in(tx).pay(id)
    })
  return paysTwoAccounts(scenario, await paysOnce(scenario, () => pay, statement, 'reply'))
}

function paysTwoAccounts({ paymentsOf }, expected) {
  return {
    ...expected,
    async verify() {
      // The key is in the first database, so a repeated request can return before recovery has committed the second branch.
      await eventually('commit of the second branch', async () => (await paymentsOf(3)) > 0, 40_000)
      assert.deepEqual([await paymentsOf(1), await paymentsOf(3)], [1, 1])
    },
  }
}

const saga = (statement, options) => (scenario) => {
  const openGuard =
    ({ client }, coordinator) =>
    (work) =>
      coordinator.guarded(client, async (tx, id) => work(await tx.use(client), id))
  return compensates(scenario, openGuard, statement, options)
}

export const rows = onEngines({
  'first start': row(['connect'], firstStart(openCoordinator)),
  run: row(['Transactions.run', 'Transaction.use'], (scenario) => paysOnce(scenario, openKeyedRun, PAYMENT)),
  idempotent: row(['Transactions.idempotent'], (scenario) => paysOnce(scenario, openHandler, PAYMENT)),
  publish: row(['Transaction.publish'], (scenario) => paysOnce(scenario, openPublisher, PAYMENT)),
  'sweep of keys': row([], async (scenario) => {
    const earlier = await openCoordinator(scenario.healthy)
    await earlier.run({ key: 'lost' }, async () => {})
    await earlier.close()
    await scenario.query('update fenbu_key set made_ms = 1')

    await scenario.vanish(/delete .*fenbu_key/, async () => (await openKeyedRun(scenario.lost))('first', 4))
    const pay = await openKeyedRun(scenario.healthy)
    return { unrelated: (key) => pay(key, 2), takeOver: () => pay('lost', 1) }
  }),
  'XA prepare': row([], twoPhase(PREPARE)),
  'XA decision': row([], twoPhase(DECISION)),
  'function of a participant': row(
    ['Transactions.participant', 'ParticipatingService.in'],
    participant(PAYMENT),
  ),
  'prepare of a participant': row(['Transactions.service', 'Participant.fenbuPart'], participant(PREPARE)),
  'record of a step': row(['Transaction.call'], saga(STEP)),
  'guarded action': row(['Transactions.guarded', 'Transactions.step'], saga(PAYMENT)),
  'guarded compensation': row([], saga(/payments \+ -1/, { failsAfterStep: true })),
  pivot: row([], saga(/update account .* id = 3/)),
  'first start with the log': withMysqlLog(firstStart(openCoordinator)),
  'XA prepare with the log': withMysqlLog(twoPhase(PREPARE)),
  'XA decision with the log': withMysqlLog(twoPhase(DECISION)),
  'record of a step with the log': withMysqlLog(saga(STEP)),
  'guarded compensation with the log': withMysqlLog(saga(/payments \+ -1/, { failsAfterStep: true })),
})
