import 'reflect-metadata'
import * as common from '@nestjs/common'
import { FILTER_CATCH_EXCEPTIONS } from '@nestjs/common/constants.js'
import * as core from '@nestjs/core'
import Libsql from 'libsql'
import { throwError } from 'rxjs'
import { expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/index.ts'
import * as fenbuNest from '../../src/nestjs/index.ts'
import { defineError, RemoteError } from '../../src/rpc/index.ts'
import { testWorkflows } from '../../src/testing/index.ts'
import { applications } from './application.js'

const { Provide, RemoteErrorFilter } = fenbuNest
const { withNest } = applications({ common, core, fenbuNest, serverUrl: () => 'embedded:' })

class ErrorWithContent extends Error {
  constructor(content) {
    super(content.message ?? content)
    this.getError = () => content
  }
}
/** `generated.deep.test.ts` uses the class of `@nestjs/microservices`. */
class RpcException extends ErrorWithContent {}

const THROWN = {
  text: new RpcException('wrong password'),
  subclass: new (class extends RpcException {})({ statusCode: 503 }),
  grpc: new RpcException({ status: 5 }),
  http: new RpcException(new common.HttpException('gone', 410)),
  wrapped: new RpcException(new Error('a secret')),
  lookalike: new ErrorWithContent('a secret'),
}
class Auth {
  login(kind) {
    throw THROWN[kind]
  }
}
Provide('auth', { methods: ['login'] })(Auth)

it.each([false, true])('answers with an RpcException, and opens no breaker, with pipeline: %s', (pipeline) =>
  withNest({ providers: [Auth], options: { pipeline } }, async ({ app }) => {
    await using caller = await connect(`static:auth=${app.status.provider.address}`)
    const auth = caller.service('auth', { timeoutMs: 60_000, breaker: { minCalls: 2 } })
    const login = (kind) => auth.login(kind).catch((error) => error)

    for (let call = 0; call < 10; call++)
      expect(await login('text')).toMatchObject({
        code: 'RPC_HTTP_EXCEPTION',
        message: 'wrong password',
        details: { status: 400 },
      })
    expect((await login('subclass')).details).toEqual({ status: 503, response: { statusCode: 503 } })
    expect((await login('grpc')).details).toEqual({ status: 400, response: { status: 5 } })
    expect((await login('http')).details).toEqual({ status: 410, response: 'gone' })
    for (const kind of ['wrapped', 'lookalike']) expect((await login(kind)).code).toBe('RPC_INTERNAL')
  }),
)

it('answers with the value by which a filter for microservices replaces an RpcException', async () => {
  const useValue = { catch: (error) => throwError(() => ({ reason: error.getError() })) }
  await withNest(
    { providers: [Auth, { provide: core.APP_FILTER, useValue }], options: { pipeline: true } },
    ({ app }) =>
      expect(app.service('auth').login('text')).rejects.toMatchObject({
        details: { status: 400, response: { reason: 'wrong password' } },
      }),
  )
})

it('retries a step of a workflow only for an RpcException with a temporary status', async () => {
  const db = new Libsql(':memory:')
  onTestFinished(() => void db.close())
  await using workflows = await testWorkflows(db)
  const step = vi.fn().mockRejectedValueOnce(THROWN.subclass).mockRejectedValue(THROWN.text)
  const login = workflows.define('login', (flow) => flow.step('check', step).catch(({ data }) => data))

  await login.start('1')
  await workflows.advance(3_600_000)
  expect(await login.result('1')).toEqual({ status: 400, response: 'wrong password' })
  expect(step).toHaveBeenCalledTimes(2)
})

it('RemoteErrorFilter passes on an answer over HTTP, hides other errors, and rethrows outside of HTTP', () => {
  const reply = vi.fn()
  const filter = new RemoteErrorFilter({ reply, isHeadersSent: () => false })
  const host = (type) => ({ getType: () => type, getArgByIndex: () => 'response' })
  const details = { status: 404, response: { reason: 'no item' } }
  const remote = (code) => new RemoteError({ code, outcome: 'unknown', message: 'no item', details })

  filter.catch(remote('RPC_HTTP_EXCEPTION'), host('http'))
  filter.catch(remote('SOLD_OUT'), host('http'))
  expect(() => filter.catch(remote('RPC_HTTP_EXCEPTION'), host('fenbu'))).toThrow('no item')
  expect(reply.mock.calls).toEqual([
    ['response', { reason: 'no item' }, 404],
    ['response', { statusCode: 500, message: 'Internal server error' }, 500],
  ])
})

it('an async subclass of RemoteErrorFilter answers over HTTP, and rejects for GraphQL and WebSockets', async () => {
  class Reporting extends RemoteErrorFilter {
    async catch(error, host) {
      await Promise.resolve()
      super.catch(error, host)
    }
  }
  const reply = vi.fn()
  const filter = new Reporting({ reply, isHeadersSent: () => false })
  const host = (type) => ({ getType: () => type, getArgByIndex: () => 'response' })
  const gone = defineError('GONE', { httpStatus: 410 })('no item')

  await filter.catch(gone, host('http'))
  expect(reply).toHaveBeenCalledExactlyOnceWith('response', expect.objectContaining({ code: 'GONE' }), 410)
  for (const type of ['graphql', 'ws']) await expect(filter.catch(gone, host(type))).rejects.toBe(gone)
})

it('a subclass of RemoteErrorFilter takes a host that has only the methods which it calls', () => {
  class Own extends RemoteErrorFilter {
    catch(_, host) {
      return host.switchToHttp()
    }
  }
  expect(new Own().catch(new Error('failed'), { switchToHttp: () => 502 })).toBe(502)
})

it('a subclass of RemoteErrorFilter needs no host if it uses none', () => {
  class Own extends RemoteErrorFilter {
    catch(error) {
      return error.message
    }
  }
  expect(new Own().catch(new Error('failed'))).toBe('failed')
})

it('RemoteErrorFilter answers with a declared status, and leaves other declared errors to other filters', () => {
  const gone = defineError('GONE', { httpStatus: 410 })('no item', { id: 7 })
  const caught = Reflect.getMetadata(FILTER_CATCH_EXCEPTIONS, RemoteErrorFilter)
  const isCaught = (error) => caught.some((type) => error instanceof type)
  expect([gone, defineError('OTHER')('no item')].map(isCaught)).toEqual([true, false])

  const reply = vi.fn()
  const host = { getType: () => 'http', getArgByIndex: () => 'response' }
  new RemoteErrorFilter({ reply, isHeadersSent: () => false }).catch(gone, host)
  expect(reply).toHaveBeenCalledWith(
    'response',
    { statusCode: 410, code: 'GONE', message: 'no item', details: { id: 7 } },
    410,
  )
})
