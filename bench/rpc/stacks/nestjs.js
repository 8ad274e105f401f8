// The TCP transport with its defaults; a message handler of the application, called through its client proxy.
import 'reflect-metadata'
import { Controller, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ClientProxyFactory, MessagePattern, Transport } from '@nestjs/microservices'
import { firstValueFrom } from 'rxjs'
import { freePort } from '../../harness/ports.js'

export function serve() {
  return serveHandler((message) => message)
}

export async function serveHandler(handle) {
  class EchoController {
    echo(message) {
      return handle(message)
    }
  }
  MessagePattern('echo')(
    EchoController.prototype,
    'echo',
    Object.getOwnPropertyDescriptor(EchoController.prototype, 'echo'),
  )
  Controller()(EchoController)

  class EchoModule {}
  Module({ controllers: [EchoController] })(EchoModule)

  const port = await freePort()
  const options = { host: '127.0.0.1', port }
  const server = await NestFactory.createMicroservice(EchoModule, {
    transport: Transport.TCP,
    options,
    logger: false,
  })
  await server.listen()
  return port
}

export async function dial(port) {
  const client = ClientProxyFactory.create({ transport: Transport.TCP, options: { host: '127.0.0.1', port } })
  await client.connect()
  return { call: (message) => firstValueFrom(client.send('echo', message)) }
}
