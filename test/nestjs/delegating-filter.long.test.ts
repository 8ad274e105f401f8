// Filters that call `RemoteErrorFilter`, on a transport of Nest in an application with `FenbuModule`.
import 'reflect-metadata'
import * as common from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import * as microservices from '@nestjs/microservices'
import { catchError, lastValueFrom, of, throwError, toArray } from 'rxjs'
import { expect, it, onTestFinished } from 'vitest'
import { FenbuModule, RemoteErrorFilter } from '../../src/nestjs/index.ts'
import { RemoteError } from '../../src/rpc/index.ts'
import { freePort } from '../free-port.ts'
import { INTERNAL, Scene } from './microservices/scene.js'

const { ClientProxyFactory, MessagePattern, Transport } = microservices

const details = { status: 404, response: { message: 'no item' } }
const gone = new RemoteError({ code: 'RPC_HTTP_EXCEPTION', outcome: 'unknown', message: 'no item', details })
const NOT_FOUND = { error: { status: 'error', statusCode: 404, message: 'no item' } }

class WithField extends RemoteErrorFilter {
  catch = async (error, host) => void super.catch(error, host)
}
const delegating = (use) => ({
  catch: async (error, host) => use(new RemoteErrorFilter().catch(error, host)),
})

it('answers no failure as a success, and leaves other results alone', async () => {
  const filters = {
    field: [WithField, INTERNAL],
    dropping: [delegating(() => {}), INTERNAL],
    returning: [delegating((reply) => reply), NOT_FOUND],
    replacing: [delegating(() => 'fallback'), 'fallback'],
  }
  const methods = Object.entries(filters).flatMap(([name, [filter]]) => [
    [MessagePattern(`${name} value`), common.UseFilters(filter), () => Promise.reject(gone)],
    [MessagePattern(`${name} stream`), common.UseFilters(filter), () => throwError(() => gone)],
  ])
  const controller = new Scene({ common, microservices }).controller([
    ...methods,
    [MessagePattern('nothing'), () => {}],
    [MessagePattern('values'), () => of(1, 2)],
  ])
  class Root {}
  common.Module({ imports: [FenbuModule.forRoot({ url: 'embedded:' })], controllers: [controller] })(Root)

  const transport = { transport: Transport.TCP, options: { host: '127.0.0.1', port: await freePort() } }
  const server = await NestFactory.createMicroservice(Root, { ...transport, logger: false })
  onTestFinished(() => server.close())
  await server.listen()
  const client = ClientProxyFactory.create(transport)
  onTestFinished(() => client.close())
  const send = (pattern) =>
    lastValueFrom(
      client.send(pattern, {}).pipe(
        catchError((error) => [{ error }]),
        toArray(),
      ),
    )

  for (const [name, [, answer]] of Object.entries(filters))
    for (const kind of ['value', 'stream'])
      expect(await send(`${name} ${kind}`), `${name} ${kind}`).toEqual([answer])
  expect([await send('nothing'), await send('values')]).toEqual([[], [1, 2]])
})
