import assert from 'node:assert/strict'
import { forEach, reportOf } from '../../cell.js'
import { CONSUMERS, openConsumer } from '../../setups/mq.js'
import { IN_GATE, MESSAGE } from '../members.js'

async function deliver(handler, options) {
  const { send } = await openConsumer(handler, options)
  await send('a large body '.repeat(200), { headers: { tenant: 'a', order: 2n ** 62n } })
}

export const rows = {
  ...forEach(CONSUMERS, (via) => {
    const row = (options) => ({
      covers: [via.endsWith('Batches') ? 'mq BatchHandler(contexts)' : 'mq MessageHandler(context)'],
      members: MESSAGE,
      run: (take) => deliver((...args) => take(args.flat().at(-1)), { via, ...options }),
    })
    return {
      [via]: { ...row(), gate: via === 'Queue.consume' ? IN_GATE : [] },
      [`${via} with a timeout`]: row({ handlerTimeoutMs: 60_000 }),
    }
  }),
  'handler that reads its signal only after the timeout': {
    members: MESSAGE,
    gate: IN_GATE,
    async run(take) {
      let late
      const hang = (_, context) =>
        new Promise(() => {
          late = context
        })
      await deliver(hang, { handlerTimeoutMs: 1 })
      await reportOf('message.dead')
      assert.equal(take(late).signal.reason.code, 'MQ_HANDLER_TIMEOUT')
    },
  },
  onDead: {
    members: MESSAGE,
    run: (take) =>
      deliver(() => Promise.reject(new Error('declined')), { onDead: (_, context) => take(context) }),
  },
}
