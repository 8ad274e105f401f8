import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { cp, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { connect as connectIds } from '../../src/id/index.ts'
import { connect } from '../../src/index.ts'
import { ByteWriter } from '../../src/platform/bytes/index.ts'
import { readBackupFile } from '../../src/server/backup/backup-file.ts'
import { BackupEncoder } from '../../src/server/backup/format.ts'
import { ask, REQUEST } from '../../src/server/backup/requests.ts'
import { backupProtocol } from '../../src/server/backup/service.ts'
import { openAdminSession } from '../../src/server/cluster/peers/index.ts'
import { createBackup, restoreBackup, startServer, verifyBackup } from '../../src/server/index.ts'
import { firstSeed } from '../effort.ts'
import { freePort } from '../free-port.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { backUpUnderLoad } from './backup-under-load.ts'
import { expectHigher, openClients, range } from './backup-workload.ts'

const FIXTURE = 'test/server/fixtures/format-1.backup'
const SECRET = 'the secret of a server under test'
const code = (name) => ({ code: name })

async function newSite() {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-backup-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const at = (...names) => join(folder, ...names)
  return {
    at,
    async start(data, options = {}) {
      const server = await startServer({ data: at(data), port: 0, ...options })
      onTestFinished(() => server.close())
      return Object.assign(server, { address: `127.0.0.1:${server.port}` })
    },
    restore: (file, data, options = {}) =>
      restoreBackup(file, {
        data: [at(data)],
        ledger: at('ledger'),
        newLedger: !hasEpoch(at('ledger')),
        ...options,
      }),
  }
}

const hasEpoch = (ledger) =>
  existsSync(ledger) && readdirSync(ledger).some((name) => name.startsWith('epoch-'))

async function withClients(addresses, work, options = {}) {
  const clients = await openClients(addresses, options)
  return await work(clients).finally(clients.close)
}

async function manage({ managementPort }, method, path, body = undefined) {
  const headers = { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/json' }
  const response = await fetch(`http://127.0.0.1:${managementPort}/api/${path}`, {
    method,
    headers,
    body: body && JSON.stringify(body),
  })
  const text = await response.text()
  expect(response.ok, text).toBe(true)
  return text && JSON.parse(text)
}

test('a backup of format 1 is restored whole, and two restores of it repeat no token or id', async () => {
  const { at, start, restore } = await newSite()
  await mkdir(at('ledger'))
  await cp('test/server/fixtures/id-counters-1.json', at('ledger', 'id-counters.json'))
  let last = { id: 5_000_000_000n }
  for (const data of ['first', 'second']) {
    expect((await restore(FIXTURE, data)).idCounters).toBe(1)
    const server = await start(data)
    await withClients([server.address], async (clients) => {
      await clients.expectRounds([0, 1, 2])
      const next = await clients.write(3)
      expectHigher(next, last)
      last = next
    })
  }
})

test('one server becomes a cluster and one server again, with its users, virtual hosts and delayed messages', async () => {
  const { at, start, restore } = await newSite()
  const one = await start('one', { managementPort: 0 })
  const shop = { vhosts: [{ name: 'shop' }], users: [{ name: 'ann', password: 'secret', tags: [] }] }
  await manage(one, 'POST', 'definitions', shop)
  await manage(one, 'PUT', 'exchanges/%2F/later', {
    type: 'x-delayed-message',
    durable: true,
    arguments: { 'x-delayed-type': 'fanout' },
  })
  await manage(one, 'PUT', 'queues/%2F/due', { durable: true })
  await manage(one, 'POST', 'bindings/%2F/e/later/q/due', { routing_key: '' })
  const properties = { delivery_mode: 2, headers: { 'x-delay': 3_600_000 } }
  await manage(one, 'POST', 'exchanges/%2F/later/publish', {
    properties,
    routing_key: '',
    payload: 'in an hour',
    payload_encoding: 'string',
  })
  const definitions = await manage(one, 'GET', 'definitions')
  const first = await withClients([one.address], (clients) => clients.write(0))
  await createBackup(at('one.backup'), { servers: [one.address] })

  const port = await freePort()
  const cluster = [`127.0.0.1:${port}`]
  await restore(at('one.backup'), 'member', { cluster, idGap: 0 })
  await start('member', { port, cluster: { members: cluster } })
  const second = await withClients(cluster, (clients) => clients.write(1))
  expectHigher(second, first)
  expect(second.id).toBe(first.id + 1n)
  const unreachable = `127.0.0.1:${await freePort()}`
  expect(await createBackup(at('cluster.backup'), { servers: [unreachable, ...cluster] })).toMatchObject({
    consensus: 'raft',
    groups: ['coordination', 'kv', 'mq', 'data', 'data-ap'],
  })

  await restore(at('cluster.backup'), 'again')
  const again = await start('again', { managementPort: 0 })
  const { users, vhosts, exchanges } = definitions
  const stored = users.filter(({ name }) => name === 'ann')
  expect(stored).toHaveLength(1)
  expect(await manage(again, 'GET', 'definitions')).toMatchObject({
    users: expect.arrayContaining(stored),
    vhosts: expect.arrayContaining(vhosts),
    exchanges,
  })
  expect((await manage(again, 'GET', 'queues/%2F/due')).messages).toBe(0)
  await withClients([again.address], (clients) => clients.expectRounds([0, 1]))
  await again.close()
  vi.setSystemTime(Date.now() + 2 * 3_600_000)
  onTestFinished(() => void vi.useRealTimers())
  const later = await start('again', { managementPort: 0 })
  await expect
    .poll(async () => (await manage(later, 'GET', 'queues/%2F/due')).messages, { timeout: 60_000 })
    .toBe(1)
  vi.useRealTimers()

  await withClients(cluster, (clients) => clients.write(2), { hasMap: true })
  await createBackup(at('cluster.backup'), { servers: cluster, force: true })
  await expect(restore(at('cluster.backup'), 'keys')).rejects.toMatchObject(
    code('SERVER_FEATURE_UNAVAILABLE'),
  )
})

test('a backup that was taken while ids were issued restores into a server that starts and issues higher ids', async () => {
  const { start, restore } = await newSite()
  // Written by release cb9c403. The counter changed during the snapshot, so it is the first node in the file.
  await restore('test/server/fixtures/counter-first.backup', 'new', { idGap: 1_000_000_000 })
  const ids = connectIds((await start('new')).url)
  onTestFinished(() => ids.close())
  const id = await ids.strict('order').take()
  expect(id).toBeGreaterThan(1_000_000_100n)
  expect(id).toBeLessThan(1_000_000_200n)
})

test('a generator that outlives the restore cannot set its counter back', async () => {
  const { at, start, restore } = await newSite()
  const port = await freePort()
  const old = await start('old', { port })
  const [survivor, fresh] = [connectIds(old.url), connectIds(old.url)]
  onTestFinished(() => Promise.all([survivor.close(), fresh.close()]))
  const numbers = survivor.strict('number')
  await numbers.take()
  await createBackup(at('backup'), { servers: [old.address] })
  await numbers.take()
  await numbers.take()
  await old.close()
  await restore(at('backup'), 'new')
  await start('new', { port })
  const first = BigInt(await fresh.strict('number').take())
  // Its first calls may fail, until it has a new session.
  const next = await vi.waitFor(() => numbers.take(), { timeout: 60_000 })
  expect(BigInt(next)).toBe(first + 1n)
})

test('messages on disk stay in a backup although they are consumed during it, and their files go afterwards', async () => {
  const { at, start, restore } = await newSite()
  const mq = { memoryBytes: 2 ** 16 }
  const server = await start('old', { mq })
  const bodies = range(0, 100).map((n) => `${n}`.padEnd(n === 50 ? 700_000 : 20_000, '.'))
  const withQueue = async ({ url }, work) => {
    const app = await connect(url)
    return await work(app.queue('orders')).finally(() => app.close())
  }
  const consumeAll = (queue) =>
    new Promise((resolve) => {
      const received = []
      queue.consume(async (body) => void (received.push(body) === bodies.length && resolve(received)))
    })
  await withQueue(server, async (queue) => {
    for (const body of bodies) await queue.send(body)
  })
  const session = await openAdminSession(server.address, backupProtocol, { timeoutMs: 60_000 })
  const read = () => ask(session, server.address, REQUEST.READ)
  const parts = [await read()]
  await withQueue(server, consumeAll)
  await withQueue(server, (queue) => queue.send('after the acknowledgements'))
  const pages = () => readdirSync(at('old', 'mq', 'pages'))
  const kept = pages()
  expect(kept).not.toEqual([])
  while (parts.at(-1).length > 0) parts.push(await read())
  session.close()
  await expect.poll(pages, { timeout: 60_000 }).not.toContain(kept[0])
  await writeFile(at('backup'), Buffer.concat(parts))
  await restore(at('backup'), 'new')
  expect(await withQueue(await start('new', { mq }), consumeAll)).toEqual(bodies)
})

test('a backup has the AP writes of other members, and warns of a member that is down', async () => {
  const { at, start, restore } = await newSite()
  const ports = await Promise.all(range(0, 3).map(freePort))
  const members = ports.map((port) => `127.0.0.1:${port}`)
  await restore(FIXTURE, '', { data: ['a', 'b', 'c'].map((name) => at(name)), cluster: members })
  const startMember = (i) => start('abc'[i], { port: ports[i], cluster: { members, onProblem() {} } })
  await Promise.all([startMember(0), startMember(1)])
  await withClients([members[1]], (clients) => clients.write(3))
  const { warnings } = await createBackup(at('backup'), { servers: [members[0]] })
  expect(warnings).toEqual([expect.stringContaining(`only member ${members[2]} has`)])
  await restore(at('backup'), 'one')
  await withClients([(await start('one')).address], (clients) => clients.expectRounds([0, 1, 2, 3]))

  const stranger = start('stranger', { port: ports[2], cluster: { members: [members[2]] } })
  const moved = await fenbu('cluster', 'move', (await stranger).address, '--url', members[0])
  expect(moved.stderr).toContain('start it with an empty directory')
})

test('a server with passwords is backed up only with its admin secret', async () => {
  const { at, start } = await newSite()
  const coordination = { requireAuth: ['ann:1HjcQ7ppFrT1zM0yQ8xk3lZ0p6g='] }
  const locked = await start('locked', { coordination })
  await expect(createBackup(at('backup'), { servers: [locked.address] })).rejects.toThrow(
    '--admin-secret-file',
  )
  const servers = [(await start('secret', { coordination, adminSecret: SECRET })).address]
  for (const credentials of [{}, { secret: `not ${SECRET}` }])
    await expect(createBackup(at('backup'), { servers, credentials })).rejects.toMatchObject({
      code: 'SERVER_BACKUP_FAILED',
      message: expect.stringContaining(`${servers[0]} failed; give the --admin-secret-file`),
      cause: code('CLUSTER_UNAUTHENTICATED'),
    })
  expect(readdirSync(at()).sort()).toEqual(['locked', 'secret'])
  await createBackup(at('backup'), { servers, credentials: { secret: SECRET } })
  expect(statSync(at('backup')).mode & 0o777).toBe(0o600)
})

test('a backup that fails or is aborted leaves the earlier file and no other', async () => {
  const { at, start } = await newSite()
  const servers = [(await start('data')).address]
  await writeFile(at('backup'), 'earlier')
  await expect(createBackup(at('backup'), { servers })).rejects.toThrow('add --force')
  await expect(createBackup(at('missing', 'backup'), { servers })).rejects.toMatchObject(
    code('SERVER_BACKUP_FAILED'),
  )
  const controller = new AbortController()
  const options = {
    servers,
    force: true,
    signal: controller.signal,
    onProgress: () => controller.abort('enough'),
  }
  await expect(createBackup(at('backup'), options)).rejects.toBe('enough')
  expect(readdirSync(at()).sort()).toEqual(['backup', 'data'])
  expect(readFileSync(at('backup'), 'utf8')).toBe('earlier')
})

test('a restore overwrites nothing unless the backup is whole and the user says so', async () => {
  const { at, start, restore } = await newSite()
  const force = { force: true }
  const server = await start('data')
  await expect(restore(FIXTURE, 'data', force)).rejects.toMatchObject(code('SERVER_DATA_IN_USE'))
  await server.close()
  await expect(restore(FIXTURE, 'data')).rejects.toMatchObject(code('SERVER_DATA_NOT_EMPTY'))
  await writeFile(at('short'), readFileSync(FIXTURE).subarray(0, -1))
  for (const file of [at('short'), at('missing'), at('data')])
    await expect(restore(file, 'data', force)).rejects.toMatchObject(code('SERVER_BACKUP_INVALID'))
  await expect(restore(FIXTURE, '', { ...force, ledger: `${at()}-ledger` })).rejects.toMatchObject(
    code('SERVER_DATA_FOREIGN'),
  )
  await expect(restore(FIXTURE, 'data', { ...force, newLedger: false })).rejects.toMatchObject(
    code('SERVER_LEDGER_DIFFERS'),
  )
  for (const options of [{ cluster: ['a:1', 'b:1'] }, { consensus: 'zab' }, { ledger: at('data', 'ledger') }])
    await expect(restore(FIXTURE, 'data', options)).rejects.toMatchObject(code('OPTION_INVALID'))
  const unchanged = await start('data')
  expect(unchanged.identity).toEqual(server.identity)
  await unchanged.close()
  const { clusterId } = await restore(FIXTURE, 'data', force)
  expect((await start('data')).identity.clusterId).toBe(clusterId)
})

test('backups that are taken while every kind of data changes are restored whole', () =>
  backUpUnderLoad({ seed: firstSeed, targets: [{}, { consensus: 'raft' }] }))

test('a backup with valid checksums and a damaged message fails its verification, and replaces no data', async () => {
  const { at, start, restore } = await newSite()
  const server = await start('data', { mq: { memoryBytes: 2 ** 16 } })
  await using app = await connect(server.url)
  for (const n of range(0, 3)) await app.queue('orders').send(`${n}`.padEnd(700_000, '.'))
  await app.close()
  await createBackup(at('good'), { servers: [server.address] })
  await server.close()
  const [encoder, writer] = [new BackupEncoder(), new ByteWriter()]
  let isPage = false
  await readBackupFile(at('good'), 'verifying', {}, async (record) => {
    if (record.type === 'file') isPage = record.path.endsWith('.pages')
    if (record.type === 'data' && isPage) record.bytes[0] ^= 1
    encoder.write(writer, record)
  })
  await writeFile(at('bad'), writer.view())

  const scratch = at('scratch')
  await expect(verifyBackup(at('good'), { scratch })).rejects.toMatchObject(code('SERVER_DATA_UNUSABLE'))
  await mkdir(scratch)
  await verifyBackup(at('good'), { scratch })
  await verifyBackup(at('bad'), { checksumsOnly: true })
  expect((await fenbu('backup', at('bad'), '--verify', '--scratch', scratch)).stderr).toMatch(
    /has valid checksums, but cannot be restored: .*is damaged/,
  )
  expect(readdirSync(scratch)).toEqual([])
  await expect(restore(at('bad'), 'data', { force: true })).rejects.toMatchObject(code('MQ_DATA_DAMAGED'))
  expect((await start('data')).identity).toEqual(server.identity)
})

async function lastBackupOf({ monitoringPort }) {
  const metrics = await (await fetch(`http://127.0.0.1:${monitoringPort}/metrics`)).text()
  return Math.round(Number(/^fenbu_server_last_backup_seconds (\S+)$/m.exec(metrics)[1]) * 1000)
}

test('the time of the last backup is read and written in format 1, and a torn file counts as none', async () => {
  const { at, start } = await newSite()
  const fixture = readFileSync('test/server/fixtures/last-backup-1', 'utf8')
  await (await start('data')).close()
  await writeFile(at('data', 'last-backup'), fixture.slice(0, 10))
  const torn = await start('data', { monitoringPort: 0 })
  expect(await lastBackupOf(torn)).toBe(0)
  await torn.close()
  await writeFile(at('data', 'last-backup'), fixture)
  const server = await start('data', { monitoringPort: 0 })
  expect(await lastBackupOf(server)).toBe(Date.UTC(2026, 2, 1, 2, 30, 0, 250))
  const { createdAt } = await createBackup(at('backup'), { servers: [server.address] })
  expect(readFileSync(at('data', 'last-backup'), 'utf8')).toBe(new Date(createdAt).toISOString())
})

test('the metric of the last backup counts only a stored one, and survives a restart', async () => {
  const { at, start } = await newSite()
  const server = await start('data', { monitoringPort: 0 })
  const servers = [server.address]
  const controller = new AbortController()
  const onProgress = ({ phase }) => phase === 'verifying' && controller.abort()
  await expect(
    createBackup(at('backup'), { servers, onProgress, signal: controller.signal }),
  ).rejects.toMatchObject({ name: 'AbortError' })
  const session = await openAdminSession(server.address, backupProtocol, { timeoutMs: 60_000 })
  const invented = ask(session, server.address, REQUEST.STORED, '2030-01-01T00:00:00.000Z')
  await expect(invented.finally(session.close)).rejects.toThrow('has sent no backup')
  expect(await lastBackupOf(server)).toBe(0)
  const { createdAt } = await createBackup(at('backup'), { servers })
  expect(await lastBackupOf(server)).toBe(Date.parse(createdAt))
  await server.close()
  expect(await lastBackupOf(await start('data', { monitoringPort: 0 }))).toBe(Date.parse(createdAt))
})

test('no server starts on an interrupted restore, and the restore can be repeated', async () => {
  const { at, start, restore } = await newSite()
  await restore(FIXTURE, 'whole')
  await cp(at('whole'), at('staged', 'restoring'), { recursive: true })
  await cp(at('whole'), at('moving'), { recursive: true, filter: (path) => !path.endsWith('identity.json') })
  await cp(at('whole', 'identity.json'), at('moving', 'restoring', 'identity.json'))
  for (const data of ['staged', 'moving']) {
    await expect(start(data)).rejects.toMatchObject(code('SERVER_DATA_FOREIGN'))
    await restore(FIXTURE, data, { force: data === 'moving' })
    expect(readdirSync(at(data))).not.toContain('restoring')
    await start(data)
  }
})

test('the commands print what they did, and how to start the restored servers', async () => {
  const { at, start } = await newSite()
  const file = at('backup')
  const backup = await fenbu('backup', file, '--url', (await start('data')).url)
  expect(backup.stdout).toMatch(/backup: 1 KiB, verified, taken at 2\S+ \(coordination, mq, data, data-ap\)/)
  expect(JSON.parse((await fenbu('backup', file, '--verify', '--json')).stdout)).toEqual(
    await verifyBackup(file),
  )
  const target = ['--data', at('a'), '--cluster', '127.0.0.1:7431', '--consensus', 'zab']
  const restored = await fenbu('restore', file, ...target, '--ledger', at('ledger'), '--new-ledger')
  expect(restored.stdout).toContain(
    `--data ${at('a')} --host 127.0.0.1 --port 7431 --cluster 127.0.0.1:7431 --consensus zab`,
  )
})

test('the restore command expands ~, quotes the directories that it prints, and refuses a list without --cluster', async () => {
  const { at } = await newSite()
  vi.stubEnv('HOME', at())
  onTestFinished(() => void vi.unstubAllEnvs())
  const args = ['restore', FIXTURE, '--data', '~/a,~/数 据', '--ledger=~/ledger', '--new-ledger']
  expect((await fenbu(...args)).stderr).toContain('add --cluster')
  expect(readdirSync(at())).toEqual([])
  const { stdout } = await fenbu(...args, '--cluster', '127.0.0.1:7431,127.0.0.1:7432')
  expect(stdout).toContain(`--data '${at('数 据')}' --host`)
  expect(readdirSync(at()).sort()).toEqual(['a', 'ledger', '数 据'])
})

test('the root of a new volume, which has lost+found, is an empty data directory', async () => {
  const { at, start, restore } = await newSite()
  for (const data of ['new', 'restored']) await mkdir(at(data, 'lost+found'), { recursive: true })
  await start('new')
  await restore(FIXTURE, 'restored')
  await withClients([(await start('restored')).address], (clients) => clients.expectRounds([0]))
  expect(readdirSync(at('restored'))).toContain('lost+found')
})

test('a backup names the mistake of a directory as its file, or of the management port as its server', async () => {
  const { at, start } = await newSite()
  const servers = [`127.0.0.1:${(await start('data', { managementPort: 0 })).managementPort}`]
  await expect(createBackup(at('data'), { servers, force: true })).rejects.toThrow('is a directory')
  await expect(createBackup(at('backup'), { servers })).rejects.toThrow('does not use the backup protocol')
})

test('a server answers the requests of backup protocol 1 as the fixture records', async () => {
  const { preface, exchanges } = JSON.parse(
    readFileSync('test/server/fixtures/backup-protocol-1.json', 'utf8'),
  )
  const hex = (bytes) => Buffer.from(bytes).toString('hex')
  expect(hex(backupProtocol.preface)).toBe(preface)
  const { address } = await (await newSite()).start('data')
  const session = await openAdminSession(address, backupProtocol, { timeoutMs: 60_000 })
  onTestFinished(session.close)
  for (const { name, request, answer, answerStart } of exchanges) {
    const received = hex(await session.request(Buffer.from(request, 'hex')))
    expect(received.slice(0, answerStart?.length), name).toBe(answer ?? answerStart)
  }
})

test('a cluster with --cluster-certificate-name is backed up only with a certificate that has the name', async () => {
  const { at, start } = await newSite()
  const pathOf = (name) => `test/platform/host/certificates/${name}`
  const [ca, cert, key] = ['ca.crt', 'server.crt', 'server.key'].map((name) =>
    readFileSync(pathOf(name), 'utf8'),
  )
  const port = await freePort()
  const address = `127.0.0.1:${port}`
  const tls = { ca, cert, key, requireClientCertificate: true }
  await start('data', { port, tls, cluster: { members: [address], certificateName: 'localhost' } })
  const backUpAs = (name) =>
    fenbu(
      ...['backup', at('backup'), '--url', address, '--cluster-certificate-name', 'localhost'],
      ...[
        '--tls-ca',
        pathOf('ca.crt'),
        '--tls-cert',
        pathOf(`${name}.crt`),
        '--tls-key',
        pathOf(`${name}.key`),
      ],
    )
  expect((await backUpAs('client')).stderr).toContain('does not carry the name "localhost"')
  expect((await backUpAs('server')).stdout).toContain('verified')
})

test('a backup whose server closes the connection fails, and leaves no file', async () => {
  const { at } = await newSite()
  const server = createServer((socket) => socket.once('data', () => socket.resetAndDestroy()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const servers = [`127.0.0.1:${server.address().port}`]
  await expect(createBackup(at('backup'), { servers })).rejects.toMatchObject(code('SERVER_BACKUP_FAILED'))
  expect(readdirSync(at())).toEqual([])
})
