import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { freePort } from '../free-port.ts'
import { atEnd } from './fixture.ts'

/** Starts nginx with nothing but a `proxy_pass` to the ports, and returns its URL. With `keepAlive`, it reuses its connections to them. */
export async function nginxBefore(upstreamPorts, { keepAlive = false } = {}) {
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
      upstream providers {
        ${upstreamPorts.map((each) => `server 127.0.0.1:${each};`).join(' ')}
        ${keepAlive ? 'keepalive 16;' : ''}
      }
      server {
        listen 127.0.0.1:${port};
        location / {
          proxy_pass http://providers;
          proxy_set_header Host 127.0.0.1;
          ${keepAlive ? 'proxy_http_version 1.1; proxy_set_header Connection "";' : ''}
        }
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
