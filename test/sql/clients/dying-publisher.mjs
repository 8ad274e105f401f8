// Commits one event and stores a second. It is killed after the broker has received the first, with the second transaction open.
import { openOutbox } from '../../../dist/transaction/index.js'
import { openClient } from './clients.mjs'

const [name, url] = process.argv.slice(2)
const orm = await openClient(name, url)
let onSent
const sent = new Promise((resolve) => (onSent = resolve))
const topic = {
  name: '订单.placed',
  publish: (_, { messageId }) => new Promise(() => process.send(messageId, onSent)),
}
setInterval(() => {}, 1_000)
const outbox = await openOutbox(orm.client, { service: 'shop', topics: [topic] })
const place = async (tx, id) => {
  await orm.insert(tx, id)
  await outbox.publish(tx, topic, id)
}
await orm.transaction((tx) => place(tx, 1))
await sent
await orm.transaction(async (tx) => {
  await place(tx, 2)
  process.kill(process.pid, 'SIGKILL')
})
