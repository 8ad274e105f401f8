// `node server.js <fenbu|rmq> <url> <queue> <prefetch>`: one controller on either transport. It answers each message of its parent
// with its CPU time, once it has handled that many messages in all.
import 'reflect-metadata'
import { Controller, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { Ctx, EventPattern, MessagePattern, Payload, Transport } from '@nestjs/microservices'
import { FenbuTransport } from 'fenbu/nestjs/microservices'

const [side, url, queue] = process.argv.slice(2)
const prefetch = Number(process.argv[5])
let handled = 0
let awaited

function reportIfDone() {
  if (handled !== awaited) return
  const { user, system } = process.cpuUsage()
  process.send(user + system)
}

class Orders {}
for (const [name, Pattern] of Object.entries({ emit: EventPattern, send: MessagePattern })) {
  const { prototype } = Orders
  prototype[name] = async (order, context) => {
    context.getChannelRef().ack(context.getMessage())
    handled++
    reportIfDone()
    return order
  }
  Payload()(prototype, name, 0)
  Ctx()(prototype, name, 1)
  Pattern(name)(prototype, name, Object.getOwnPropertyDescriptor(prototype, name))
}
Controller()(Orders)

class Root {}
Module({ controllers: [Orders] })(Root)

const socketOptions = { connectionOptions: { noDelay: true } }
const transport =
  side === 'fenbu'
    ? { strategy: new FenbuTransport({ url, queue, noAck: false, prefetch }) }
    : {
        transport: Transport.RMQ,
        options: { urls: [url], queue, noAck: false, prefetchCount: prefetch, socketOptions },
      }
const server = await NestFactory.createMicroservice(Root, { ...transport, logger: false })
await server.listen()

process.on('message', (count) => {
  awaited = count
  reportIfDone()
})
process.once('disconnect', () => server.close())
process.send('ready')
