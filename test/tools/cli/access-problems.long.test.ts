import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { checkTls } from '../../../src/platform/engines/index.ts'
import { startServer } from '../../../src/server/index.ts'
import { withUsers } from '../../../src/tools/cli/server/server-users.ts'
import { EXIT, fenbu } from './command-line.ts'

const fileOf = (name) => `test/platform/host/certificates/${name}`
const pem = (name) => readFileSync(fileOf(name), 'utf8')
const OWN = { cert: pem('server.crt'), key: pem('server.key') }
/** Longer than a test may take, so that a command which waits for its timeout fails the test. */
const TIMEOUT_MS = 600_000
/** A command waits for its timeout if a server may still come up. The probe that follows has a time limit of its own. */
const SHORT_MS = 100

const SERVERS = {
  plain: {},
  secure: { tls: OWN },
  expired: { tls: { ...OWN, cert: pem('expired.crt') } },
  misnamed: { tls: { cert: pem('host.crt'), key: pem('host.key') } },
  mutual: { tls: { ...OWN, ca: pem('ca.crt'), requireClientCertificate: true } },
  users: {},
}

const FOREIGN = ['--tls-cert', fileOf('host.crt'), '--tls-key', fileOf('host.key')]

/** Each cause, the server and the authority that produce it, and what the first line must say. */
const TLS_CAUSES = [
  ['an untrusted certificate', 'secure', 'untrusted-ca.crt', 'certificate is not trusted', '--tls-ca'],
  ['an expired certificate', 'expired', 'expired.crt', 'certificate has expired', 'renew'],
  ['a certificate of another name', 'misnamed', 'names-ca.crt', 'is for another name', 'use a name'],
  ['TLS on a plain port', 'plain', 'ca.crt', 'does not speak TLS', 'leave out'],
  ['no TLS on a TLS port', 'secure', undefined, 'requires TLS', '--tls-ca'],
  ['no client certificate', 'mutual', 'ca.crt', 'requires a valid client certificate', '--tls-cert'],
  [
    'a foreign client certificate',
    'mutual',
    'ca.crt',
    'requires a valid client certificate',
    '--tls-cert',
    FOREIGN,
  ],
]

const CLIENT_COMMANDS = [
  'doctor',
  'zk ls',
  'services',
  'call order buy',
  'rules get',
  'locks',
  'id next --scheme strict',
  'mq queues',
  'mq get orders',
  'mq publish orders text',
]
/** It has no flag for its timeout. */
const TX_LIST = 'tx list --database orders=sqlite:FOLDER/orders.db'
/** These authenticate with a secret or a certificate, and not as a user. */
const ADMIN_COMMANDS = ['cluster status', 'backup FOLDER/backup']

const servers = {}
let folder: string

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'fenbu-access-'))
  await writeFile(join(folder, 'orders.db'), '')
  for (const [name, own] of Object.entries(SERVERS)) {
    const options = { temporary: true, port: 0, drainTimeoutMs: 100, ...own }
    const users = name === 'users' ? 'test/tools/cli/fixtures/users-1.json' : undefined
    servers[name] = await startServer(users ? await withUsers(options, users) : options)
  }
})

afterAll(async () => {
  await Promise.all(Object.values(servers).map((server) => server.close()))
  await rm(folder, { recursive: true })
})

const urlOf = (server, login = '') => `fenbu://${login}127.0.0.1:${servers[server].port}`

/** The commands whose first line does not match, each with that line. */
async function unexplained(commands, flags, pattern, timeoutMs = TIMEOUT_MS) {
  const found = []
  for (const command of commands) {
    const args = command.split(' ').map((word) => word.replace('FOLDER', folder))
    const timeout = command === TX_LIST ? [] : ['--timeout-ms', `${timeoutMs}`]
    const { exitCode, stdout, stderr } = await fenbu(...args, ...flags, ...timeout)
    const [first] = (stdout + stderr).split('\n')
    if (exitCode !== EXIT.FAILED || !pattern.test(first)) found.push(`${command}: ${first}`)
  }
  return found
}

describe('the first line of each command names, before its timeout, the cause and the remedy', () => {
  it.each(TLS_CAUSES)('of %s', async (_cause, server, authority, what, todo, more = []) => {
    const flags = ['--url', urlOf(server), ...(authority ? ['--tls-ca', fileOf(authority)] : []), ...more]
    const pattern = new RegExp(`${what}.*; .*${todo}`)
    expect(await unexplained([...CLIENT_COMMANDS, ...ADMIN_COMMANDS], flags, pattern)).toEqual([])
  })

  it.each([
    ['a wrong password', 'nobody:wrong@', /rejects the user or the password; correct them/],
    ['no password', '', /password; .*put user:password@ into the URL/],
  ])('of %s', async (_cause, login, pattern) => {
    expect(
      await unexplained([...CLIENT_COMMANDS, TX_LIST], ['--url', urlOf('users', login)], pattern),
    ).toEqual([])
  })

  it('of a missing or wrong secret', async () => {
    await writeFile(join(folder, 'secret'), 'another secret of enough length')
    for (const secret of [[], ['--admin-secret-file', join(folder, 'secret')]]) {
      const flags = ['--url', urlOf('users'), ...secret]
      expect(await unexplained(['backup FOLDER/backup'], flags, /the secret .*; give .*--users/)).toEqual([])
    }
  })
})

it('a command blames no TLS setting for a proxy that hangs up', async () => {
  const proxy = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  onTestFinished(() => void proxy.close())
  await once(proxy, 'listening')
  const flags = ['--url', `fenbu://127.0.0.1:${proxy.address().port}`]
  for (const tls of [[], ['--tls-ca', fileOf('ca.crt')]])
    expect(await unexplained(['zk ls'], [...flags, ...tls], /^fenbu: (?!the server)/, SHORT_MS)).toEqual([])
})

it('a command fails at once on the TLS parameters of a broker URL', async () => {
  const url = `amqps://127.0.0.1:${servers.secure.port}?cacertfile=${fileOf('untrusted-ca.crt')}`
  expect(await unexplained(['doctor', 'mq get orders'], ['--url', url], /is not trusted/)).toEqual([])
})

it('a command gives up only if TLS fails with every server', async () => {
  const tls = { ca: pem('ca.crt'), cert: pem('client.crt'), key: pem('client.key') }
  const check = (other) =>
    checkTls([{ url: `${urlOf('misnamed')},127.0.0.1:${servers[other].port}`, tls }], 'ENGINE_UNREACHABLE')
  await expect(check('mutual')).resolves.toBeUndefined()
  await expect(check('expired')).rejects.toMatchObject({ code: 'ENGINE_UNREACHABLE' })
})
