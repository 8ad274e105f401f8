// The setups that the rows of the outbox, the inbox and the coordinator share.
import assert from 'node:assert/strict'
import { closing } from '../cell.js'
import { eventually, TIMEOUT_MS } from './scenario.js'

/** The decision log is in PostgreSQL, also for a database of MySQL, unless a row names another engine as its `log`. */
export const WITH_LOG = ['postgres']

export async function openCoordinator({ client, reachLog }, options) {
  const { connect } = await import('fenbu/transaction')
  return closing(
    await connect({
      log: await reachLog(),
      databases: { main: client },
      keys: { database: client },
      service: 'shop',
      leaseMs: TIMEOUT_MS,
      timeoutMs: TIMEOUT_MS,
      ...options,
    }),
  )
}

/**
 * Both processes pay the same account with the same key, which must take effect once. `openPayer(process)`
 * resolves with a function of the key and the account.
 */
export async function paysOnce(scenario, openPayer, statement, at) {
  const healthy = await openPayer(scenario.healthy)
  const lost = await openPayer(scenario.lost)
  await scenario.vanish(statement, () => lost('lost', 1), at)
  return {
    unrelated: (key) => healthy(key, 2),
    takeOver: () => healthy('lost', 1),
    verify: async () => assert.equal(await scenario.paymentsOf(1), 1),
  }
}

/**
 * The step of the lost saga pays account 1 and its pivot account 3. The healthy process must compensate it.
 * `openGuard(process, coordinator)` resolves with a function like `inbox.guarded`.
 */
export async function compensates(scenario, openGuard, statement, { failsAfterStep = false } = {}) {
  let isCompensated = false
  const openSaga = async (process) => {
    const coordinator = await openCoordinator(process)
    const guarded = await openGuard(process, coordinator)
    const refund = guarded((tx, id) => process.pay(tx, id, -1))
    const functions = {
      action: guarded((tx, id) => process.pay(tx, id)),
      async cancel(id) {
        await refund(id)
        isCompensated ||= id === 1
      },
    }
    const step = coordinator.step('pay', functions)
    return (id) =>
      coordinator.run(async (tx) => {
        await tx.call(step, id)
        if (failsAfterStep && id === 1) throw new Error('declined')
        await process.pay(await tx.use(process.client), id + 2)
      })
  }

  const lost = await openSaga(scenario.lost)
  const healthy = await openSaga(scenario.healthy)
  await scenario.vanish(statement, () => lost(1))
  return {
    unrelated: () => healthy(2),
    takeOver: () => eventually('compensation', () => isCompensated),
    verify: async () =>
      assert.deepEqual([await scenario.paymentsOf(1), await scenario.paymentsOf(3)], [0, 0]),
  }
}
