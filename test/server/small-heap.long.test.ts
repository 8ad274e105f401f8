import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect, it, onTestFinished } from 'vitest'
import { connectDataSets } from '../../src/kv/index.ts'
import { startServer } from '../../src/server/index.ts'
import { CLI } from '../built-package.ts'
import { channelAt } from './admin/api.ts'

const HEAP_MIB = 128
const WAIT = { timeoutMs: 60_000 }

async function newFolder() {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-heap-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  return folder
}

/** Starts `fenbu server` with default limits and a small heap. */
async function startSmall(data, ...flags) {
  const command = [CLI, 'server', '--port', '0', '--data', data, ...flags]
  const child = spawn(process.execPath, [`--max-old-space-size=${HEAP_MIB}`, ...command], {
    stdio: ['ignore', 'pipe', 'ignore'],
  })
  const exited = once(child, 'exit')
  const stop = async () => {
    child.kill('SIGKILL')
    await exited
  }
  onTestFinished(stop)
  const { value: line = 'the server has exited' } = await createInterface(child.stdout)
    [Symbol.asyncIterator]()
    .next()
  expect(line).toContain('ready')
  return { url: /fenbu:\S+/.exec(line)[0], stop }
}

it('opens data sets above a third of its heap, and refuses only their growth', async () => {
  const data = await newFolder()
  const value = 'x'.repeat(2 ** 18)
  const keys = Array.from({ length: 4 * 44 }, (_, at) => `key ${at}`)
  {
    await using server = await startServer({ data, port: 0 })
    await using client = connectDataSets(server.url, WAIT)
    for (const key of keys) await client.open('large').put(key, value)
  }

  await using client = connectDataSets((await startSmall(data)).url, WAIT)
  const set = client.open('large')
  expect((await set.get(keys[0])).value).toBe(value)
  await expect(set.put('more', value)).rejects.toMatchObject({
    code: 'KV_FULL',
    message: expect.stringContaining(`${Math.floor((HEAP_MIB * 2 ** 20) / 3)} bytes`),
  })
  for (const key of keys.slice(0, 10)) await set.delete(key)
  expect(await set.put('more', value)).toMatchObject({ done: true })
})

it('imports and reopens more queues than clients may declare', async () => {
  const folder = await newFolder()
  const limit = (HEAP_MIB * 2 ** 20) / 4_096
  const queues = Array.from({ length: limit + 1 }, (_, at) => ({ name: `q${at}`, vhost: '/' }))
  await writeFile(join(folder, 'definitions.json'), JSON.stringify({ queues }))
  const start = () => startSmall(join(folder, 'data'), '--definitions', join(folder, 'definitions.json'))
  await (await start()).stop()

  const channel = await channelAt(Number(new URL((await start()).url).port))
  await channel.call('queue.declare', { queue: 'q0', durable: true })
  await expect(channel.call('queue.declare', { queue: 'more', durable: true })).rejects.toThrow(
    `has ${limit} queues, exchanges and bindings`,
  )
})
