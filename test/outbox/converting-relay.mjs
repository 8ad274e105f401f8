// node converting-relay.mjs URL FILE: publishes the topics `placed` and `steps` to lines of a file, until it is killed.
import { openSync, writeSync } from 'node:fs'
import { openOutbox } from 'fenbu/transaction'
import { openClient } from '../sql/clients/clients.mjs'

const [url, path] = process.argv.slice(2)
const file = openSync(path, 'a')
const topics = ['placed', 'steps'].map((name) => ({
  name,
  ordered: name === 'steps',
  publish: async (event, { messageId }) => void writeSync(file, `${name} ${event} ${messageId}\n`),
}))
const { client } = await openClient('driver', url)
await openOutbox(client, { topics, service: 'shop', leaseMs: 5_000 })
setInterval(() => {}, 60_000)
