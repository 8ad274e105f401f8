// Each framework uses toResponse as docs/guide/http.md shows.
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { describe, expect, it } from 'vitest'
import { GovernanceRefusal } from '../../src/governance/index.ts'
import { defineError, toResponse } from '../../src/rpc/index.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { atEnd } from './fixture.ts'

const ERRORS = {
  declared: defineError('SHOP_NO_ORDER', { httpStatus: 404 })('没有订单', { id: 7 }),
  limited: new GovernanceRefusal('GOVERNANCE_LIMITED', 'slow down', 2_500),
  plain: new Error('connect ECONNREFUSED db.internal:5432'),
}
const fail = async (name) => Promise.reject(ERRORS[name])

/** Each starts a gateway with the route `POST /:name`, and returns a function like `fetch` for its paths. */
const GATEWAYS = {
  async hono() {
    const web = new (await thirdPartyPackage('hono')).Hono()
    const { basicAuth } = createRequire(resolve('test/interop/package.json'))('hono/basic-auth')
    web.use('/private', basicAuth({ username: 'ada', password: 'secret' }))
    web.post('/:name', (c) => fail(c.req.param('name')))
    web.onError((error) => {
      const { status, headers, body } = toResponse(error)
      return new Response(body, { status, headers })
    })
    return web.request
  },

  async fastify() {
    const web = (await thirdPartyPackage('fastify'))({ forceCloseConnections: true })
    web.setErrorHandler((error, _request, reply) => {
      const { status, headers, body } = toResponse(error)
      return reply.code(status).headers(headers).send(body)
    })
    web.post('/:name', (request) => fail(request.params.name))
    const url = await web.listen({ host: '127.0.0.1', port: 0 })
    atEnd(() => web.close())
    return (path, init) => fetch(url + path, init)
  },

  async express() {
    const express = await thirdPartyPackage('express')
    const web = express().use(express.json())
    web.post('/:name', (request) => fail(request.params.name))
    web.use((error, _request, response, _next) => {
      const { status, headers, body } = toResponse(error)
      response.status(status).set(headers).send(body)
    })
    const server = web.listen(0, '127.0.0.1')
    await once(server, 'listening')
    atEnd(() => server.close().closeAllConnections())
    return (path, init) => fetch(`http://127.0.0.1:${server.address().port}${path}`, init)
  },
}

describe.each(Object.keys(GATEWAYS))('a gateway on %s', (framework) => {
  it('sends the status, the headers and the public body', async () => {
    const request = await GATEWAYS[framework]()
    const post = (name) => request(`/${name}`, { method: 'POST' })

    const declared = await post('declared')
    expect([declared.status, declared.headers.get('content-type')]).toEqual([
      404,
      expect.stringMatching(/^application\/json/),
    ])
    expect(await declared.json()).toEqual({
      code: 'SHOP_NO_ORDER',
      message: '没有订单',
      outcome: 'unknown',
      details: { id: 7 },
    })

    const limited = await post('limited')
    expect([limited.status, limited.headers.get('retry-after')]).toEqual([429, '3'])

    const plain = await post('plain')
    expect([plain.status, await plain.text()]).toEqual([500, expect.not.stringContaining('db.internal')])
  })
})

it.each(['fastify', 'express'])('a malformed body stays 400 on %s', async (framework) => {
  const request = await GATEWAYS[framework]()
  const headers = { 'content-type': 'application/json' }
  const response = await request('/plain', { method: 'POST', headers, body: '{' })
  expect([response.status, (await response.json()).code]).toEqual([400, 'RPC_HTTP_EXCEPTION'])
})

it("the refusal of Hono's middleware keeps its status and its challenge", async () => {
  const response = await (await GATEWAYS.hono())('/private', { method: 'POST' })
  expect([
    response.status,
    response.headers.get('www-authenticate'),
    (await response.json()).message,
  ]).toEqual([401, expect.stringMatching(/^Basic/), 'Unauthorized'])
})
