import assert from 'node:assert/strict'
import { forEach, uniqueName } from '../../cell.js'
import { brokerUrl, openConsumer, openMq } from '../../setups/mq.js'
import { askConsole } from '../../setups/tools.js'
import { carrier, ERROR, JSON_TEXT, label, validated } from '../kinds.js'

/** Returns a function that sends a message, and resolves with what `read` takes from the handler's arguments. */
async function delivering(via, handle, read = (body) => body) {
  let waiter
  const { send } = await openConsumer((...message) => waiter.resolve(read(...message)), {
    via,
    sender: handle,
    receiver: handle,
    onDead: (error) => waiter.reject(error),
  })
  return (...message) =>
    new Promise((resolve, reject) => {
      waiter = { resolve, reject }
      send(...message).catch(reject)
    })
}

const labelled = (optionsOf, read, handle) =>
  label(async () => {
    const send = await delivering('Queue.consume', handle, (_, context) => read(context))
    return (text) => send(1, optionsOf(text))
  })

export const rows = {
  queue: carrier(['mq Queue.send(body)'], JSON_TEXT, () => delivering('Queue.consume'), { gate: [ERROR] }),
  topic: carrier(['mq Topic.publish(event)'], JSON_TEXT, () => delivering('Topic.subscribe')),
  ...forEach(['request', 'reply'], (way) => ({
    [way]: carrier(['mq Queue.request(body)'], JSON_TEXT, async () => {
      let reply
      const { mq, name } = await openConsumer((body) => body ?? reply)
      return (value) => {
        reply = value
        return mq.queue(name).request(way === 'request' ? value : undefined)
      }
    }),
  })),
  'schema of a queue': validated(JSON_TEXT, (schema) => delivering('Queue.consume', { schema }), {
    gate: ['z.date()'],
  }),
  'schema of a topic': validated(JSON_TEXT, (schema) => delivering('Topic.subscribe', { schema })),
  'validations of a sender': {
    conditions: ['one, of the JSON form'],
    gate: ['one, of the JSON form'],
    async check() {
      const seen = []
      const schema = {
        '~standard': { version: 1, vendor: 'test', validate: (value) => seen.push(value) && { value } },
      }
      const queue = (await openMq()).queue(uniqueName(), { schema })
      await queue.send({ at: new Date(0) })
      assert.deepEqual(seen, [{ at: new Date(0).toISOString() }])
    },
  },
  'message id': labelled(
    (messageId) => ({ messageId }),
    ({ messageId }) => messageId,
  ),
  header: labelled(
    (note) => ({ headers: { note } }),
    ({ headers }) => headers.note,
  ),
  'ordering key': labelled(
    (key) => ({ key }),
    ({ key }) => key,
    { ordered: true },
  ),
  'dead letter in the console': {
    conditions: ['a nested secret'],
    async check() {
      const { mq, name } = await openConsumer(() => Promise.reject(new Error('declined')))
      const password = { new: 'hunter2', old: [{ text: 'hunter2' }] }
      await assert.rejects(
        mq
          .queue(name)
          .request({ password, user: 'annabel' }, { headers: { password: new Map([['new', 'hunter2']]) } }),
        { code: 'MQ_REQUEST_FAILED' },
      )

      const shown = await askConsole(['--mq', await brokerUrl()], 'actions/read-dead-letters', {
        queue: name,
      })
      assert.match(shown, /annabel/, 'control')
      assert.doesNotMatch(shown, /hunter2/)
    },
  },
}
