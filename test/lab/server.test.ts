import { afterAll, beforeAll, expect, test } from 'vitest'
import { openLab } from './lab-server.ts'

let lab: Awaited<ReturnType<typeof openLab>>
beforeAll(async () => {
  lab = await openLab()
})
afterAll(() => lab.close())

test.each([
  ['/', 'text/html; charset=utf-8'],
  ['/web/lab/page/main.js', 'text/javascript; charset=utf-8'],
  ['/web/lab/page/page.css', 'text/css; charset=utf-8'],
  ['/dist/models/lab/index.js', 'text/javascript; charset=utf-8'],
  ['/dist/governance/core/index.js', 'text/javascript; charset=utf-8'],
])('serves %s', async (path, type) => {
  const { status, headers } = await fetch(lab.url + path)
  expect([status, headers.get('content-type')]).toEqual([200, type])
})

test.each([
  '/package.json',
  '/web/lab/page/',
  '/web/lab/serve.js',
  '/web/lab/page/../serve.js',
  '/web/lab/page/%2e%2e%2fserve.js',
  '/dist/host/index.js',
  '/dist/base/../host/index.js',
  '/dist/base/%2e%2e/host/index.js',
  '/dist/models/index.js.map',
  '/%',
])('serves nothing else: not %s', async (path) => {
  const { status } = await fetch(lab.url + path)
  expect(status).toBe(404)
})
