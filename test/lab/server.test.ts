import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { get } from 'node:http'
import { connect } from 'node:net'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Lab, openLab } from './lab-server.ts'

let lab: Lab
beforeAll(async () => {
  lab = await openLab()
})
afterAll(() => lab.close())

test('listens on loopback', () => {
  expect(lab.url).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/)
})

test.each([
  ['/', 'text/html; charset=utf-8'],
  ['/?lang=zh-CN', 'text/html; charset=utf-8'],
  ['/web/lab/page/main.js', 'text/javascript; charset=utf-8'],
  ['/docs/zh-CN/concepts/locks.md', 'text/plain; charset=utf-8'],
  ['/web/lab/page/base.css', 'text/css; charset=utf-8'],
  ['/build/sim/models/lab/index.js', 'text/javascript; charset=utf-8'],
])('serves %s', async (path, type) => {
  const { status, headers } = await fetch(lab.url + path)
  expect([status, headers.get('content-type')]).toEqual([200, type])
})

test.each([
  '/package.json',
  '/docs/README.md',
  '/docs/concepts/../../README.md',
  '/web/lab/page/',
  '/web/lab/page/missing.js',
  '/web/lab/package.json',
  '/web/lab/page/../../../scripts/sim.js',
  '/web/lab/page/%2e%2e%2f%2e%2e%2f%2e%2e%2fscripts%2fsim.js',
  '/dist/platform/host/index.js',
  '/build/../dist/platform/host/index.js',
  '/build/%2e%2e/dist/platform/host/index.js',
  '/build/sim/models/index.d.ts',
  '/build/src/governance/core/index.js',
  '/%',
])('serves nothing else: not %s', async (path) => {
  // Unlike fetch, this sends the path as it is.
  const [response] = await once(get(lab.url, { path }), 'response')
  expect(response.resume().statusCode).toBe(404)
})

test('only reads', async () => {
  expect((await fetch(lab.url, { method: 'POST' })).status).toBe(405)
})

test('reports a port that is in use', async () => {
  const args = ['dist/cli/main.js', 'lab', '--port', new URL(lab.url).port]
  await expect(promisify(execFile)(process.execPath, args)).rejects.toMatchObject({
    code: 1,
    stderr: expect.stringContaining('HOST_ADDRESS_IN_USE'),
  })
})

test('exits with 0 on Ctrl-C, although a browser keeps a connection open', async () => {
  const socket = connect(Number(new URL(lab.url).port), '127.0.0.1').on('error', () => undefined)
  await once(socket, 'connect')
  expect(await lab.close()).toBe(0)
  socket.destroy()
})
