// A relay or a consumer of `kafka.deep.test.ts`. It runs until it is killed.
import { kafkaBatchProducer, kafkaTopic, openInbox, openOutbox } from 'fenbu/transaction'
import pg from 'pg'
import { kafkaClient } from './kafka-client.js'

const { role, url, brokers, batch } = JSON.parse(process.argv[2])
const pool = new pg.Pool({ connectionString: url })
process.on('disconnect', () => process.exit())

// The test arms one fault at a time, and is told when it has happened.
let armed
process.on('message', (fault) => (armed = fault))
function takeFault() {
  const fault = armed
  armed = undefined
  if (fault === 'kill') setImmediate(() => process.kill(process.pid, 'SIGKILL'))
  else if (fault) process.send(fault)
  return fault
}

if (role === 'relay') {
  const client = kafkaClient(brokers, takeFault)
  const producer = batch ? kafkaBatchProducer(client) : client.producer()
  await producer.connect()
  const topics = [
    kafkaTopic(producer, 'keyed', { ordered: true, batch }),
    kafkaTopic(producer, 'plain', { batch }),
  ]
  await openOutbox(pool, { service: 'shop', topics, pollMs: 200, leaseMs: 5_000 })
} else {
  const inbox = await openInbox(pool)
  const handle = inbox.idempotent('effects', async ({ key, n }, tx) => {
    await tx.query('insert into effects (key, n) values ($1, $2)', [key, n])
    takeFault()
  })
  const settings = { sessionTimeout: 6_000, heartbeatInterval: 1_000, maxWaitTimeInMs: 200 }
  const consumer = kafkaClient(brokers).consumer({ groupId: 'effects', ...settings })
  consumer.on(consumer.events.CRASH, ({ payload }) => {
    if (payload.restart) return
    console.error(payload.error)
    process.exit(1)
  })
  await consumer.subscribe({ topics: ['keyed', 'plain'], fromBeginning: true })
  await consumer.run({
    eachMessage: ({ message }) =>
      handle(JSON.parse(message.value), { messageId: String(message.headers.id) }),
  })
}
process.send('ready')
