import { closing } from '../../cell.js'
import { ALL_CLIENTS } from '../clients.js'
import { firstStart, onEngines, PAYMENT, TIMEOUT_MS, warningOf } from '../scenario.js'
import { compensates, paysOnce, WITH_LOG } from '../transactions.js'

const UNLIMITED = { isUnlimited: true, report: warningOf('FenbuLockWait') }
const limitOf = (scenario, idleMs) => (scenario.lacksIdleLimit ? UNLIMITED : { idleMs })

const open = async ({ client }) => closing(await (await import('fenbu/transaction')).openInbox(client))

async function openHandler(process) {
  const handle = (await open(process)).idempotent('billing', (id, tx) => process.pay(tx, id))
  return (messageId, id, signal) => handle(id, { messageId, signal })
}

/** The lost process gets its message from a consumer that has a `handlerTimeoutMs`. */
const consumer = (at) => async (scenario) => {
  const openPayer = async (process) => {
    const handle = await openHandler(process)
    if (process === scenario.healthy) return handle

    const { openConsumer } = await import('../../setups/mq.js')
    const { send } = await openConsumer(([key, id], { signal }) => handle(key, id, signal), {
      handlerTimeoutMs: TIMEOUT_MS,
    })
    return (...message) => send(message)
  }
  return { ...(await paysOnce(scenario, openPayer, PAYMENT, at)), ...limitOf(scenario, 2 * TIMEOUT_MS) }
}

async function openGuarded(process) {
  const inbox = await open(process)
  return (work) => inbox.guarded(work)
}

export const rows = onEngines({
  'first start': {
    covers: ['transaction openInbox'],
    clients: ALL_CLIENTS,
    gate: ['driver'],
    run: firstStart(open),
  },
  'function of a handler': { covers: ['transaction Inbox.idempotent'], run: consumer('reply') },
  'commit of a handler': { clients: ALL_CLIENTS, run: consumer('commit') },

  once: {
    covers: ['transaction Inbox.once'],
    async run(scenario) {
      const openPayer = async (process) => {
        const inbox = await open(process)
        return (messageId, id) =>
          process.transaction((tx) =>
            inbox.once(tx, { consumer: 'billing', messageId }, () => process.pay(tx, id)),
          )
      }
      return { ...(await paysOnce(scenario, openPayer, PAYMENT)), ...UNLIMITED }
    },
  },

  'guarded action': {
    covers: ['transaction Inbox.guarded'],
    needs: WITH_LOG,
    run: async (scenario) => ({
      ...(await compensates(scenario, openGuarded, PAYMENT)),
      ...limitOf(scenario, 2 * TIMEOUT_MS),
    }),
  },
  'guarded compensation, which has 30 s of grace': {
    needs: WITH_LOG,
    run: async (scenario) => ({
      ...(await compensates(scenario, openGuarded, /payments \+ -1/, { failsAfterStep: true })),
      ...limitOf(scenario, 2 * (TIMEOUT_MS + 30_000)),
    }),
  },

  guard: {
    covers: ['transaction Inbox.guard'],
    needs: WITH_LOG,
    async run(scenario) {
      const openGuard = async (process) => {
        const inbox = await open(process)
        return (work) => (id) => process.transaction((tx) => inbox.guard(tx, () => work(tx, id)))
      }
      return { ...(await compensates(scenario, openGuard, PAYMENT)), ...UNLIMITED }
    },
  },

  sweep: {
    async run(scenario) {
      const earlier = await open(scenario.healthy)
      await earlier.close()
      await earlier.idempotent('billing', async () => {})(1, { messageId: 'lost' })
      await scenario.query('update fenbu_barrier set made_ms = 1')

      await scenario.vanish(/delete .*fenbu_barrier/, () => open(scenario.lost))
      const handle = await openHandler(scenario.healthy)
      return { unrelated: (key) => handle(key, 2), takeOver: () => handle('lost', 1) }
    },
  },
})
