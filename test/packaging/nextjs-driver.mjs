// Runs a Next.js server for the scripts of nextjs.deep.test.ts, which copies this file into the project.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { networkInterfaces } from 'node:os'

assert.deepEqual(Object.keys(networkInterfaces()), ['lo'], 'Next.js must not reach other hosts')

/** Starts `next dev` or `next start`, which ends with the PID namespace. */
export function startNext(command) {
  const args = ['node_modules/next/dist/bin/next', command, '--hostname', '127.0.0.1', '--port', '3000']
  const server = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  let output = ''
  return new Promise((resolve, reject) => {
    server.on('exit', () => reject(new Error(`Next.js has exited: ${output}`)))
    server.stdout.on('data', (text) => {
      output += text
      if (output.includes('Ready')) resolve()
    })
  })
}

export async function request(path, method = 'GET') {
  const response = await fetch(`http://127.0.0.1:3000${path}`, { method })
  assert(response.ok, `${path} answers ${response.status}`)
  return await response.json()
}
