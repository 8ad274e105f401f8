import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { parseJsonText } from '../../src/platform/config/index.ts'
import { startServer } from '../../src/server/index.ts'
import { freePort } from '../free-port.ts'
import { EXIT, fenbu } from '../tools/cli/command-line.ts'
import { ALL, apiAt } from './admin/api.ts'

const DEFINITIONS = {
  vhosts: [{ name: 'shop' }],
  users: [{ name: 'clerk', password: 'secret', tags: ['administrator'] }],
  permissions: [{ user: 'clerk', vhost: 'shop', ...ALL }],
  exchanges: [{ name: 'events', vhost: 'shop', type: 'topic' }],
  queues: [{ name: 'orders', vhost: 'shop' }],
  bindings: [
    { source: 'events', vhost: 'shop', destination: 'orders', destination_type: 'queue', routing_key: '#' },
  ],
}
const INVALID = { ...DEFINITIONS, exchanges: [] }

async function newFolder() {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-definitions-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  return folder
}

describe.each(['standalone', 'cluster'])('the definitions of a server (%s)', (kind) => {
  async function optionsOf() {
    const port = await freePort()
    return {
      port,
      data: await newFolder(),
      ...(kind === 'cluster' && { cluster: { members: [`127.0.0.1:${port}`] } }),
    }
  }

  it('exist when it is ready, and keep their messages at a restart', async () => {
    const options = { ...(await optionsOf()), definitions: DEFINITIONS }
    const url = ['--url', `amqp://clerk:secret@127.0.0.1:${options.port}/shop`, '--timeout-ms', '60000']
    for (const count of [1, 2]) {
      await using server = await startServer(options)
      expect(await fenbu('mq', 'publish', 'key', 'body', '--exchange', 'events', ...url)).toMatchObject({
        exitCode: EXIT.OK,
      })
      expect((await fenbu('mq', 'queues', ...url)).stdout).toContain(`orders\t${count}\t`)
      const { body } = await apiAt(server.port, 'clerk:secret')('GET vhosts/shop/permissions')
      expect(body.map(({ user }) => user)).toEqual(['clerk'])
    }
  })

  it('fail the start and change nothing if an entry is invalid', async () => {
    const options = await optionsOf()
    await expect(startServer({ ...options, definitions: INVALID })).rejects.toMatchObject({
      code: 'OPTION_INVALID',
      message: expect.stringContaining(`bindings[0] "orders": exchange 'events' does not exist`),
    })
    await using server = await startServer(options)
    expect((await apiAt(server.port)('GET vhosts/shop')).status).toBe(404)
  })
})

describe('the import at start', () => {
  it.each([
    [{ definitions: [] }, 'an object with lists'],
    [{ definitions: { queue: [] } }, 'none of the lists'],
    [{ definitions: DEFINITIONS, only: ['coordination'] }, 'without mq'],
    [{ definitions: DEFINITIONS, cluster: { members: [], waitForMajority: false } }, 'needs a majority'],
  ])('is refused where it cannot work %#', async (options, message) => {
    await expect(startServer({ temporary: true, port: 0, ...options })).rejects.toThrow(message)
  })

  it('cannot be requested over HTTP', async () => {
    await using server = await startServer({ temporary: true, port: 0 })
    const answer = await apiAt(server.port, 'nobody:x')('POST definitions?isStartImport=true', {
      ...DEFINITIONS,
      isStartImport: true,
    })
    expect(answer.status).toBe(401)
  })

  it('reads a file with comments and exact integers, and names it in an error', async () => {
    const text = '\ufeff// 队列\r\n{ "a": [9007199254740993, 1.5] }'
    expect(await parseJsonText(Buffer.from(text), { hasBigints: true })).toEqual({
      a: [9007199254740993n, 1.5],
    })
    const folder = await newFolder()
    const file = join(folder, 'definitions.json')
    await writeFile(file, `\ufeff// Exported.\n${JSON.stringify(INVALID)}`)
    expect(
      await fenbu('server', '--port', '0', '--data', join(folder, 'data'), '--definitions', file),
    ).toMatchObject({
      exitCode: EXIT.USAGE,
      stdout: '',
      stderr: expect.stringContaining(`--definitions ${file}: startServer: definitions: bindings[0]`),
    })
  })
})
