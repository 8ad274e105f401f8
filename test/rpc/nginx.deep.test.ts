import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { freePort } from '../free-port.ts'
import { atEnd, gate, serve } from './fixture.ts'

/** Starts nginx with nothing but a `proxy_pass` to the port, and returns its URL. */
async function nginxBefore(upstreamPort) {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-nginx-'))
  atEnd(() => rmSync(directory, { recursive: true }))
  const port = await freePort()
  // The compiled-in directories need root.
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${kind};`,
  )
  writeFileSync(
    join(directory, 'nginx.conf'),
    `daemon off;
    master_process off;
    pid nginx.pid;
    events {}
    http {
      access_log off;
      ${paths.join('\n')}
      server {
        listen 127.0.0.1:${port};
        location / { proxy_pass http://127.0.0.1:${upstreamPort}; }
      }
    }`,
  )

  const nginx = spawn('/usr/sbin/nginx', ['-p', directory, '-c', 'nginx.conf', '-e', 'stderr'], {
    stdio: 'inherit',
  })
  const exited = once(nginx, 'exit')
  atEnd(() => {
    nginx.kill()
    return exited
  })
  const url = `http://127.0.0.1:${port}`
  await expect.poll(async () => (await fetch(`${url}/health`)).status).toBe(200)
  return url
}

it.each([
  ['text/event-stream', 'data: "paid"\n\n'],
  ['application/x-ndjson', '{"message":"paid"}\n'],
])('a default nginx passes on the first item of a stream of %s before its end', async (accept, first) => {
  const received = gate()
  const server = await serve(undefined, { http: {} })
  await server.provide('order', {
    async *watch() {
      yield 'paid'
      await received.opened
      yield 'shipped'
    },
  })
  const url = await nginxBefore(server.httpAddress.port)

  const headers = { 'content-type': 'application/json', accept }
  const response = await fetch(`${url}/order/watch`, { method: 'POST', headers, body: '[]' })
  let text = ''
  for await (const chunk of response.body.pipeThrough(new TextDecoderStream())) {
    text += chunk
    if (text === first) received.open()
  }
  expect(text).toContain('shipped')
})
