import { connect } from 'fenbu/mq'
import { rows as callbacks } from '../../callbacks/rows/mq.js'
import { closing, forEach, uniqueName } from '../../cell.js'
import { rows as handles } from '../../closing/rows/mq.js'
import { assertAcknowledged, brokerUrl, CONSUMERS, openMq } from '../../setups/mq.js'
import { fromCallbacks, fromClosing, localHandle } from '../borrowed.js'
import { notifiedOfClose, owned } from '../owners.js'

const handlerOf = (via, ordered) =>
  owned({
    covers: ['mq Consumer.pause', 'mq Consumer.resume', 'mq Consumer.resize'],
    gate: via === 'Queue.consume' && !ordered ? ['awaits consumer.close', 'starts mq.close'] : [],
    calls: ['consumer.pause', 'pauseAndResume', 'resize', 'trigger'],
    drains: ['consumer.close', 'mq.stopConsuming', 'mq.close'],
    async open(handler, drainTimeoutMs) {
      const mq = closing(connect(await brokerUrl(), { drainTimeoutMs }))
      const [kind, method] = via.split('.')
      const name = uniqueName()
      const isQueue = kind === 'Queue'
      const source = isQueue ? mq.queue(name, ordered && { ordered, partitions: 2 }) : mq.topic(name)
      const consumer = await (isQueue ? source[method](handler) : source[method]('audit', handler))
      return {
        mq,
        consumer,
        pauseAndResume: () => consumer.pause().then(consumer.resume),
        resize: () => consumer.resize({ concurrency: 50 }),
        trigger: () => source[isQueue ? 'send' : 'publish'](1, ordered && { key: 'a' }),
        verify: ordered ? undefined : () => assertAcknowledged(consumer.queue, mq),
      }
    },
  })

export const rows = {
  ...fromCallbacks(callbacks, { encode: { isCutOff: true }, 'schema of a sender': { isCutOff: true } }),
  ...fromClosing(handles, {
    // It would declare the queue of the other rows with another layout.
    'a client of an ordered queue on amqp': false,
    'a handler that outlasts the deadline on amqp': false,
  }),
  ...forEach(CONSUMERS, (via) => ({ [`a consumer of ${via}`]: handlerOf(via) })),
  'a consumer of an ordered queue': handlerOf('Queue.consume', true),
  'closed at the close of its channel': notifiedOfClose(async (closed) =>
    (await openMq()).channel({ closed }),
  ),
  'two callers of a channel': {
    ...localHandle([], async () => (await openMq()).channel()),
    gate: ['several callers'],
  },
}
