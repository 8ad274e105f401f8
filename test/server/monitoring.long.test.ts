import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect as dial } from 'node:net'
import { text } from 'node:stream/consumers'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/coordination/index.ts'
import { connect as connectMq } from '../../src/mq/index.ts'
import { askServer } from '../../src/server/cluster/peers/index.ts'
import { type ServerOptions, startServer } from '../../src/server/index.ts'
import { examine } from '../../src/tools/cli/diagnosis/diagnosis.ts'
import { freePort } from '../free-port.ts'
import { Client } from './broker/client.ts'

const PATIENT = { timeout: 60_000 }
const EMPTY = new Uint8Array(0)

async function started(options: ServerOptions = {}) {
  const server = await startServer({ temporary: true, port: 0, monitoringPort: 0, ...options })
  onTestFinished(() => server.close())
  return server
}

async function get(port: number | undefined, path: string, method = 'GET') {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, { method })
  return { status: response.status, body: await response.text() }
}

function word(port: number, name: string) {
  const socket = dial(port, '127.0.0.1')
  socket.write(name)
  return text(socket)
}

function logged() {
  const records: Record<string, unknown>[] = []
  const add = (record: unknown) => void records.push((record as { fields: Record<string, unknown> }).fields)
  subscribe('fenbu:log', add)
  onTestFinished(() => void unsubscribe('fenbu:log', add))
  return records
}

function treeOf(url: string) {
  const tree = connect(url)
  onTestFinished(() => tree.close())
  return tree
}

describe('a standalone server', () => {
  it("answers probes, and shows its queues under RabbitMQ's metric names", async () => {
    const server = await started()
    const mq = connectMq(`amqp://127.0.0.1:${server.port}`)
    onTestFinished(() => mq.close())
    await mq.queue('订单"a').send({ n: 1 })
    await treeOf(server.url).ready()

    const port = server.monitoringPort
    expect(await get(port, '/healthz')).toEqual({ status: 200, body: 'ok\n' })
    expect(await get(port, '/readyz?verbose')).toEqual({ status: 200, body: 'ok\n' })
    expect((await get(port, '/other')).status).toBe(404)
    expect((await get(port, '/metrics', 'POST')).status).toBe(405)
    const lines = (await get(port, '/metrics')).body.split('\n')
    expect(lines).toEqual(
      expect.arrayContaining([
        'rabbitmq_queue_messages_ready{vhost="/",queue="订单\\"a"} 1',
        'rabbitmq_queue_messages_unacked{vhost="/",queue="订单\\"a"} 0',
        'fenbu_coordination_sessions 1',
        'fenbu_data_sets_bytes 0',
        'fenbu_server_alarm{resource="disk"} 0',
        'fenbu_server_ready 1',
        expect.stringMatching(/^fenbu_log_syncs_total [1-9]/),
      ]),
    )
    const page = readFileSync('docs/operating/monitoring.md', 'utf8')
    const names = lines.flatMap((line) => /^# TYPE (\w+)/.exec(line)?.[1] ?? [])
    expect(names.filter((name) => !page.includes(`\`${name}\``))).toEqual([])
  })

  it('reports a full disk in /readyz, in its log and to fenbu doctor', async () => {
    const records = logged()
    const server = await started({ minFreeBytes: 2 ** 50 })
    expect(await get(server.monitoringPort, '/readyz')).toEqual({
      status: 503,
      body: expect.stringMatching(/^disk: \d+ bytes/),
    })
    expect((await get(server.monitoringPort, '/healthz')).status).toBe(200)
    expect(records).toContainEqual(expect.objectContaining({ event: 'alarm.raised', resource: 'disk' }))
    expect((await examine(server.url)).findings).toMatchObject([
      { severity: 'unfit', what: expect.stringContaining(`the disk of 127.0.0.1:${server.port} is full`) },
    ])
  })

  it('logs refused logins without their passwords', async () => {
    const records = logged()
    const server = await started({ coordination: { requireAuth: [`shop:${'A'.repeat(27)}=`] } })
    await expect(Client.open(server.port, { user: 'guest', password: 'hunter2' })).rejects.toThrow(
      'ACCESS_REFUSED',
    )
    const url = `fenbu://shop:hunter2@127.0.0.1:${server.port}`
    await expect(treeOf(url).get('/')).rejects.toMatchObject({ code: 'COORDINATION_AUTH_FAILED' })
    const refused = records.filter(({ event }) => event === 'login.refused')
    expect(new Set(refused.map(({ protocol }) => protocol))).toEqual(new Set(['amqp', 'zookeeper']))
    expect(JSON.stringify(records)).not.toContain('hunter2')
  })

  it('refuses quotas, also in a multi, and keeps the connection', async () => {
    const tree = treeOf((await started()).url)
    const path = '/zookeeper/quota/a'
    const refusal = { code: 'COORDINATION_UNIMPLEMENTED' }
    await expect(tree.create(path, EMPTY)).rejects.toMatchObject(refusal)
    await expect(tree.multi([{ type: 'create', path, data: EMPTY }])).rejects.toMatchObject(refusal)
    await tree.multi([{ type: 'create', path: '/note', data: Buffer.from(path) }])
    expect((await tree.children('/zookeeper/quota')).children).toEqual([])
  })

  it('answers SASL with a null token', async () => {
    const socket = dial((await started()).port, '127.0.0.1')
    onTestFinished(() => void socket.destroy())
    const hello = Buffer.alloc(49)
    hello.writeInt32BE(45, 0)
    hello.writeInt32BE(16, 28)
    socket.write(hello)
    await once(socket, 'data')
    socket.write(Buffer.from('0000000c000000070000006600000000', 'hex'))
    const [reply] = await once(socket, 'data')
    expect(reply.toString('hex')).toBe(`0000001400000007${'00'.repeat(12)}ffffffff`)
  })
})

describe('a cluster', () => {
  it('shows its members, logs its elections, and is ready only with a quorum', async () => {
    const records = logged()
    const ports = await Promise.all([0, 1, 2].map(freePort))
    const members = ports.map((port) => `127.0.0.1:${port}`)
    const cluster = { members, onProblem: () => undefined }
    const monitoringPort = await freePort()
    const first = started({ port: ports[0]!, monitoringPort, cluster })
    await expect
      .poll(() => get(monitoringPort, '/readyz'), PATIENT)
      .toEqual({ status: 503, body: expect.stringMatching(/^starting/) })
    const servers = await Promise.all([first, ...ports.slice(1).map((port) => started({ port, cluster }))])
    await expect.poll(async () => (await get(monitoringPort, '/readyz')).status, PATIENT).toBe(200)

    const tree = treeOf(`fenbu://${members.join()}`)
    const { data, stat } = await tree.get('/zookeeper/config')
    await tree.close()
    for (const member of members) expect(Buffer.from(data).toString()).toContain(`=${member}:0:participant\n`)
    expect(stat.dataLength).toBe(data.length)
    expect(await word(ports[0]!, 'conf')).toMatch(/^serverId=[1-3]\nmembership: \nserver\.1=/m)
    const ofAll = async (read: (server: (typeof servers)[number]) => Promise<string>) =>
      (await Promise.all(servers.map(read))).join('')
    await expect
      .poll(() => ofAll(({ port }) => word(port, 'mntr')), PATIENT)
      .toContain('zk_synced_followers\t2\n')
    const metrics = () => ofAll(async (server) => (await get(server.monitoringPort, '/metrics')).body)
    await expect.poll(async () => (await metrics()).match(/^rabbitmq_queues 0$/gm)?.length, PATIENT).toBe(1)
    expect(await metrics()).toContain('fenbu_replication_voters{group="coordination"} 3')
    const events = () => records.map(({ event }) => event)
    await expect.poll(events, PATIENT).toEqual(expect.arrayContaining(['leader.elected', 'members.changed']))

    await Promise.all(servers.slice(1).map((server) => server.close()))
    await expect.poll(async () => (await get(monitoringPort, '/readyz')).body, PATIENT).toMatch(/^quorum: /)
    expect((await get(monitoringPort, '/healthz')).status).toBe(200)
    await expect.poll(events, PATIENT).toContain('member.disconnected')
  }, 120_000)

  it('uses reloaded certificates on its port and towards other members', async () => {
    const pem = (name: string) => readFileSync(`test/platform/host/certificates/${name}`, 'utf8')
    const port = await freePort()
    const address = `127.0.0.1:${port}`
    const tls = { cert: pem('untrusted.crt'), key: pem('untrusted.key'), ca: pem('untrusted-ca.crt') }
    const renewed = { cert: pem('server.crt'), key: pem('server.key'), ca: pem('ca.crt') }
    const server = await started({ port, tls, cluster: { members: [address] } })
    const options = { credentials: { tls: { ca: renewed.ca } }, timeoutMs: 60_000 }
    const report = () => askServer(address, { ask: 'report' }, options)
    await expect(report()).rejects.toMatchObject({
      code: 'HOST_CONNECT_FAILED',
      message: expect.stringContaining('certificate'),
    })
    await server.reloadTls(renewed)
    for (const unusable of [{ cert: '' }, { key: pem('client.key') }])
      await expect(server.reloadTls(unusable)).rejects.toMatchObject({ code: 'HOST_TLS_INVALID' })
    expect(await report()).toMatchObject({ address })
    expect((await get(server.monitoringPort, '/metrics')).body).toMatch(
      /^fenbu_server_certificate_expiry_seconds \d{10}$/m,
    )

    // The newcomer requires a client certificate, and neither side trusts the first authority.
    const newPort = await freePort()
    const members = [address, `127.0.0.1:${newPort}`]
    const monitoringPort = await freePort()
    const strict = { ...renewed, requireClientCertificate: true }
    const joining = started({
      port: newPort,
      monitoringPort,
      tls: strict,
      cluster: { members, onProblem: () => undefined },
    })
    await expect
      .poll(async () => (await get(monitoringPort, '/metrics')).body, PATIENT)
      .toContain(`{port="${newPort}"}`)
    const { groups } = await askServer(address, { ask: 'add', address: members[1]! }, options)
    await joining
    expect(groups[0]!.voters).toHaveLength(2)
  }, 120_000)
})
