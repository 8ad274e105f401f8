// Preloaded into a program of the Kafka guide. Its handler fails once with a TypeError. With SILENCE set, the
// connection of its first Produce request also drops all further requests.
import { createRequire } from 'node:module'
import { Socket } from 'node:net'

const { Client } = createRequire(`${process.cwd()}/`)('pg')
const { query } = Client.prototype
Client.prototype.query = function (statement, ...rest) {
  const text = statement.text ?? statement
  if (!/^insert into (deliveries|receipts)/.test(text)) return query.call(this, statement, ...rest)

  Client.prototype.query = query
  console.error('fault: handler')
  throw new TypeError('fetch failed')
}

const PRODUCE = 0
const { write } = Socket.prototype
if (process.env.SILENCE) {
  Socket.prototype.write = function (request, ...rest) {
    const isToKafka = process.env.KAFKA_BROKER.endsWith(`:${this.remotePort}`)
    if (!isToKafka || request.readInt16BE(4) !== PRODUCE) return write.call(this, request, ...rest)

    Socket.prototype.write = write
    this.write = () => true
    console.error('fault: connection')
    return true
  }
}
