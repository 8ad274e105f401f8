import dns from 'node:dns'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { connect as connectTcp, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect as connectTree } from '../../src/coordination/index.ts'
import { SessionMachine } from '../../src/coordination/session/session-machine.ts'
import { connectDataSets } from '../../src/kv/index.ts'
import { connect as connectMq } from '../../src/mq/index.ts'
import { createBackup, type FenbuServer, startServer } from '../../src/server/index.ts'
import { surveyCluster } from '../../src/tools/inspect/cluster/index.ts'
import { listQueues } from '../../src/tools/inspect/queues/index.ts'
import { startRelay } from '../platform/engines/relay.ts'
import { loopbackHosts } from './cluster/processes/hosts.ts'

type Started = { port: number; server: Promise<FenbuServer> }

const SILENT = 0
const timeoutMs = 60_000
const admin = { credentials: {}, timeoutMs }

let folder: string
/** The only member of a cluster, and a server that waits to be added to it. */
let member: Started
let newcomer: Started
const stopNewcomer = new AbortController()

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'fenbu-one-address-'))
  const { addresses } = await loopbackHosts(2)
  const start = (address, signal?) => {
    const port = Number(address.split(':')[1])
    const cluster = { members: [...new Set([addresses[0], address])], address, onProblem: () => undefined }
    return { port, server: startServer({ port, data: join(folder, `${port}`), cluster }, { signal }) }
  }
  member = start(addresses[0])
  await member.server
  newcomer = start(addresses[1], stopNewcomer.signal)
  newcomer.server.catch(() => undefined)
  await vi.waitFor(() => surveyCluster([addresses[1]], { ask: 'report' }, admin), timeoutMs)
})

afterAll(async () => {
  stopNewcomer.abort()
  for (const { server } of [newcomer, member]) await server.then((one) => one.close()).catch(() => undefined)
  await rm(folder, { recursive: true })
})

/** A load balancer that forwards its connections to these ports, one each, and all further ones to the last. */
async function balancer(ports: number[], host = '127.0.0.1', port = 0) {
  const sockets = []
  const server = createServer((near) => {
    const target = ports.length > 1 ? ports.shift() : ports[0]
    const pair = target === SILENT ? [near.resume()] : [near, connectTcp(target, '127.0.0.1')]
    sockets.push(...pair)
    for (const socket of pair) socket.on('error', () => undefined)
    if (pair[1]) near.pipe(pair[1]).pipe(near)
  })
  await once(server.listen(port, host), 'listening')
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return { address: `${host}:${server.address().port}`, port: server.address().port, sockets, server }
}

const USES = {
  coordination: async (address) => {
    await using tree = connectTree(`fenbu://${address}`)
    await tree.ready({ timeoutMs })
  },
  'data sets': async (address) => {
    await using sets = connectDataSets(`fenbu://${address}`, { timeoutMs })
    await sets.open('stock').put('keyboards', 1)
  },
  queues: async (address) => {
    await using mq = connectMq(`fenbu://${address}`, { sendTimeoutMs: timeoutMs })
    await mq.queue('jobs').send('job')
  },
  'the management API': (address) => listQueues(`fenbu://${address}`, '/', { timeoutMs }),
  'fenbu cluster': (address) => surveyCluster([address], { ask: 'report' }, admin),
  'fenbu backup': (address) => createBackup(join(folder, 'backup'), { servers: [address], force: true }),
}

describe('behind one address', () => {
  it.each(Object.entries(USES))(
    '%s: a silent server is passed without waiting for a timeout',
    async (_, use) => {
      const { address, sockets } = await balancer([SILENT, member.port])
      // The client closes the silent connection only after it has opened the next.
      let wasOverlapped = false
      const used = use(address)
      await vi.waitFor(() => expect(sockets).not.toEqual([]), { timeout: timeoutMs, interval: 1 })
      sockets[0].once('end', () => {
        wasOverlapped = sockets.length > 1
      })
      await used
      await expect.poll(() => wasOverlapped).toBe(true)
    },
  )

  it.each(Object.entries(USES))(
    '%s: a name whose first record is silent leads to its second',
    async (_, use) => {
      const { port } = await balancer([SILENT])
      const second = await balancer([member.port], '127.0.0.2', port)
      const records = ['127.0.0.1', '127.0.0.2'].map((address) => ({ address, family: 4 }))
      const { lookup } = dns
      const spy = vi
        .spyOn(dns, 'lookup')
        .mockImplementation((name, ...rest) =>
          name === 'localhost' ? process.nextTick(rest.at(-1), null, records) : lookup(name, ...rest),
        )
      onTestFinished(() => spy.mockRestore())
      await use(`localhost:${port}`)
      expect(second.sockets).not.toEqual([])
    },
  )

  it('a data set leaves a server that cannot serve it', async () => {
    const { address } = await balancer([newcomer.port, member.port])
    await using sets = connectDataSets(`fenbu://${address}`, { timeoutMs })
    await sets.open('stock').put('mice', 2)
    expect(await sets.open('stock').get('mice')).toMatchObject({ value: 2 })
  })

  it('a read of a data set moves from a connection that falls silent', async () => {
    const relay = await startRelay(`fenbu://127.0.0.1:${member.port}`)
    onTestFinished(() => relay.close())
    await using sets = connectDataSets(relay.url, { timeoutMs })
    await sets.open('stock').put('cables', 3)
    relay.silenceConnections()
    expect(await sets.open('stock').get('cables')).toMatchObject({ value: 3 })
  })

  it('a change of the cluster goes to a member, over the connection of its report', async () => {
    const { address } = await balancer([newcomer.port, member.port, newcomer.port])
    const { nodeId } = (await member.server).identity
    const [report] = await surveyCluster([address], { ask: 'transfer', node: nodeId }, admin)
    expect(report.nodeId).toBe(nodeId)
  })

  it('a backup passes a server that is no member', async () => {
    const { address } = await balancer([newcomer.port, member.port])
    const { clusterId } = (await member.server).identity
    expect(await USES['fenbu backup'](address)).toMatchObject({ clusterId })
  })
})

it('fenbu cluster shows a server that is no member if no other answers', async () => {
  const [report] = await surveyCluster([`127.0.0.1:${newcomer.port}`], { ask: 'report' }, admin)
  expect(report.groups).toEqual([])
})

it('a server that has not resumed a session in time may still answer, which renews the session', async () => {
  const { address, sockets, server } = await balancer([member.port])
  await using tree = connectTree(`fenbu://${address}`, { sessionTimeoutMs: 8_000 })
  await tree.ready({ timeoutMs })
  const resumedLate = vi.spyOn(SessionMachine.prototype, 'resumedLate')
  onTestFinished(() => resumedLate.mockRestore())

  // Only a lease that is partly used shortens an attempt.
  await sleep(1_000)

  // All answers are held back until the client has left its first attempt for a second.
  server.on('connection', (near) => near.cork())
  for (const socket of sockets) socket.destroy()
  const [first] = await once(server, 'connection')
  const [second] = await once(server, 'connection')
  first.uncork()

  await vi.waitFor(() => expect(resumedLate).toHaveBeenCalledOnce(), timeoutMs)
  second.uncork()
  await tree.ready({ timeoutMs })
  expect(resumedLate.mock.contexts[0].count).toBe(1)
})
