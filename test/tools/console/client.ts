import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { expect, onTestFinished } from 'vitest'
import { CLI } from '../../built-package.ts'

/** Runs `fenbu console` as a process until the test ends. `stderr` grows with its log. */
export async function startConsole(flags: readonly string[], env = {}, main = CLI) {
  const args = [main, 'console', '--port', '0', '--poll-ms', '50', '--timeout-ms', '60000', ...flags]
  const child = spawn(process.execPath, args, {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const exited = once(child, 'exit')
  onTestFinished(async () => void (child.kill('SIGKILL') && (await exited)))
  const stderr = []
  createInterface(child.stderr).on('line', (line) => stderr.push(line))
  const [line] = await Promise.race([once(createInterface(child.stdout), 'line'), exited])
  expect(line, stderr.join('\n')).toMatch(/^The console is open: /)
  return {
    ...clientOf(line.split(' ').at(-1)),
    stderr,
    exited,
    stop: (signal = 'SIGINT') => child.kill(signal) && exited,
  }
}

/** Requests as the page makes them. */
export function clientOf(link: string) {
  const { origin, hash } = new URL(link)
  const headers = { authorization: `Bearer ${hash.slice('#token='.length)}` }
  const request = (path, options = {}) => fetch(`${origin}/api/${path}`, { headers, ...options })
  const post = (path, body, signal?) => request(path, { method: 'POST', body: JSON.stringify(body), signal })
  /** The data of a view, or its failure. */
  const view = async (name, query = {}) => {
    const reply = await (await request(`views/${name}?${new URLSearchParams(query)}`)).json()
    return reply.data ?? reply.failure ?? reply
  }
  const events = async (name, body) => {
    const all = []
    for await (const event of eventsOf(await post(`actions/${name}`, body))) all.push(event)
    return all
  }
  return {
    ...{ link, origin, headers, request, post, view, events },
    problems: async () => (await view('overview')).problems.items,
    /** The result of an action, or its failure. */
    async act(name, body) {
      const last = (await events(name, body)).at(-1)
      return last.result ?? last.failure
    },
    command: async (name, body) => (await (await post(`commands/${name}`, body)).json()).command,
    /** Keeps a view open, as a page does. Leaving the loop over it disconnects. */
    watch: async (name, query = {}) =>
      eventsOf(await request(`events/${name}?${new URLSearchParams(query)}`)),
  }
}

export async function* eventsOf(response: Response) {
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`)
  let rest = ''
  for await (const text of response.body.pipeThrough(new TextDecoderStream())) {
    const parts = (rest + text).split('\n\n')
    rest = parts.pop()
    for (const part of parts) yield JSON.parse(part.slice('data: '.length))
  }
}

/** The data of the first event of a view that meets the condition. */
export async function dataWhere(events, condition) {
  for await (const { data } of await events) if (data && condition(data)) return data
}
