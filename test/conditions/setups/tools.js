import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { defer } from '../cell.js'

const MAIN = fileURLToPath(new URL('../../../dist/cli/main.js', import.meta.url))

/** Resolves with all that the command prints, whatever its exit code. */
export function fenbu(...args) {
  return new Promise((resolve) => {
    execFile(process.execPath, [MAIN, ...args], (_error, stdout, stderr) => resolve(stdout + stderr))
  })
}

/** Starts the console, and resolves with the text of its response to one request. */
export async function askConsole(flags, path, body) {
  const child = spawn(process.execPath, [
    MAIN,
    'console',
    '--port',
    '0',
    '--write',
    '--timeout-ms',
    '30000',
    ...flags,
  ])
  defer(() => child.kill('SIGKILL'))
  const [line] = await once(createInterface(child.stdout), 'line')

  const { origin, hash } = new URL(line.split(' ').at(-1))
  const response = await fetch(`${origin}/api/${path}`, {
    headers: { authorization: `Bearer ${hash.slice('#token='.length)}` },
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
  })
  return response.text()
}
