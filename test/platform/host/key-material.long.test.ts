import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectTls, createServer as createTlsServer } from 'node:tls'
import { inspect } from 'node:util'
import fc from 'fast-check'
import { afterAll, afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect as connectCoordination } from '../../../src/coordination/index.ts'
import { openDubboRegistry } from '../../../src/dubbo/index.ts'
import { openLimitStore, rulesFromUrl } from '../../../src/governance/index.ts'
import { connect as connectIds } from '../../../src/id/index.ts'
import { connect } from '../../../src/index.ts'
import { connectDataSets, connect as connectKv } from '../../../src/kv/index.ts'
import { connect as connectLocks } from '../../../src/lock/index.ts'
import { connect as connectMq } from '../../../src/mq/index.ts'
import { checkClientTls } from '../../../src/platform/host/index.ts'
import { openRegistry } from '../../../src/registry/index.ts'
import { bearerTokens, createRpcClient, createRpcServer, sharedSecrets } from '../../../src/rpc/index.ts'
import { createBackup, startServer } from '../../../src/server/index.ts'
import { connect as connectStore } from '../../../src/session/index.ts'
import { openSpringRegistry } from '../../../src/spring-cloud/index.ts'
import { openMysqlPool } from '../../../src/sql/connection/mysql/mysql.ts'
import { openPostgresPool } from '../../../src/sql/connection/postgres/pool.ts'
import { VERBS } from '../../../src/tools/cli/verbs.ts'
import { fenbu } from '../../tools/cli/command-line.ts'

const connectSessions = (url, options) => connectStore(url, { namespace: 'shop', ...options })

const pem = (name) => readFileSync(`test/platform/host/certificates/${name}`, 'utf8')
const GOOD = { ca: pem('ca.crt'), cert: pem('server.crt'), key: pem('server.key') }
const OTHER_CA = pem('untrusted-ca.crt')
const PARTS = ['ca', 'cert', 'key']

const folder = mkdtempSync(join(tmpdir(), 'fenbu-keys-'))
const data = join(folder, 'data')
let files = 0
function file(content) {
  const path = join(folder, `${files++}.pem`)
  writeFileSync(path, content)
  return path
}
const GOOD_FILES = Object.fromEntries(PARTS.map((part) => [part, file(GOOD[part])]))

// Every client is given this address, and must fail before it connects.
let connections = 0
const peer = createServer((socket) => {
  connections++
  socket.destroy()
})
await once(peer.listen(0, '127.0.0.1'), 'listening')
const at = `127.0.0.1:${peer.address().port}`

afterEach(() => {
  vi.unstubAllEnvs()
  expect(connections).toBe(0)
  expect(existsSync(data)).toBe(false)
})
afterAll(() => {
  peer.close()
  rmSync(folder, { recursive: true })
})

const encrypted = createPrivateKey(GOOD.key).export({
  type: 'pkcs8',
  format: 'pem',
  cipher: 'aes-128-cbc',
  passphrase: 'passphrase',
})
const keyOfAnotherType = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' })

/** The part, its content, and what the error says. */
const CONTENTS = [
  ...PARTS.map((part) => [part, '', 'it is empty']),
  ['ca', ' \r\n', 'it is empty'],
  ['ca', Buffer.alloc(0), 'it is empty'],
  ['ca', 'Not Found\n', 'it contains no PEM certificate'],
  ['ca', GOOD.key, 'it contains no PEM certificate'],
  ['ca', GOOD.ca.replaceAll('\n', '\\n'), 'certificate 1 is truncated or damaged'],
  ['ca', GOOD.ca.slice(0, 300), 'certificate 1 is truncated or damaged'],
  ['ca', `${GOOD.ca}-----BEGIN CERT`, 'certificate 2 is truncated or damaged'],
  ['ca', GOOD.ca + OTHER_CA.replace('\nMII', '\n!II') + GOOD.ca, 'certificate 2 is truncated or damaged'],
  ['ca', GOOD.ca.trim() + OTHER_CA, 'certificate 1 is truncated or damaged'],
  ['ca', OTHER_CA.replace(/-----END.*\n/, '') + GOOD.ca, 'certificate 1 is truncated or damaged'],
  ['cert', GOOD.cert + GOOD.ca.slice(0, 300), 'certificate 2 is truncated or damaged'],
  ['key', GOOD.cert, 'it contains no PEM private key'],
  ['key', GOOD.key.slice(0, 100), 'or a damaged or encrypted one'],
  ['key', pem('client.key'), 'it is not the key of'],
  ['key', keyOfAnotherType, 'it is not the key of'],
  ['key', encrypted, 'or a damaged or encrypted one'],
]
const BINARY = [new X509Certificate(GOOD.ca).raw, Buffer.from(GOOD.ca, 'utf16le')]
const VALUES = [
  ...CONTENTS,
  ...BINARY.map((bytes) => ['ca', bytes, 'it contains no PEM certificate']),
  ['ca', [], 'it is empty'],
  ['ca', [GOOD.ca, ''], 'it is empty'],
  ['ca', null, 'it is neither a string nor bytes'],
  ['ca', 'certificates/ca.crt', 'it contains no PEM certificate'],
]
const PATHS = [
  ...CONTENTS.map(([part, content, problem]) => [part, file(content), problem]),
  ...BINARY.map((bytes) => ['ca', file(bytes), 'it is not valid UTF-8 text']),
  ['ca', '', 'is empty'],
  ['ca', folder, 'it is a directory'],
  ['ca', file('#'.repeat(16 * 2 ** 20 + 1)), 'exceeds the limit of 16 MiB'],
  ['cert', join(folder, 'missing'), 'it does not exist'],
  ['key', GOOD.key, 'it takes the path of a file'],
]

/** Returns all that a user can see of the failure of `use`: the output of a command, or an error with its causes. */
async function failureOf(use) {
  const [{ value, reason, status }] = await Promise.allSettled([Promise.resolve().then(use)])
  if (status === 'rejected') return inspect(reason, { depth: 9 })
  await value?.close?.()
  expect(value?.exitCode ?? 0, 'it was accepted').toBeGreaterThan(0)
  return value.stdout + value.stderr
}

function expectRefusal(text, name, problem) {
  expect(text).toContain(name)
  expect(text).toContain(problem)
  expect(text).toMatch(/HOST_TLS_INVALID|OPTION_INVALID|ENGINE_URL_INVALID|CLI_ARGUMENT_INVALID/)
  for (const material of Object.values(GOOD)) expect(text).not.toContain(material.split('\n')[1].slice(0, 40))
}

async function using(opening, use) {
  const opened = await opening
  try {
    await use(opened)
  } finally {
    await opened.close()
  }
}

const registry = await openRegistry('static:')
afterAll(() => registry.close())
const provideOne = (app) => app.provide('order', { buy() {} })
const forSchemes = (label, schemes, open) =>
  schemes.map((scheme) => [`${label} at ${scheme}:`, 'tls.', (tls) => open(`${scheme}://${at}`, { tls })])

describe('unusable certificates and keys are refused as the option of', () => {
  it.each([
    ['startServer', 'tls.', (tls) => startServer({ data, port: 0, tls })],
    ['a cluster member', 'tls.', (tls) => startServer({ data, port: 0, tls, cluster: { members: [at] } })],
    ['createRpcServer', 'tls.', (tls) => createRpcServer({ tls })],
    ['its HTTP endpoint', 'http.tls.', (tls) => createRpcServer({ http: { port: 0, tls } })],
    ['createRpcClient', 'tls.', (tls) => createRpcClient({ registry, tls })],
    ['consume', 'consume.tls.', (tls) => connect({ registry: 'static:' }, { consume: { tls } })],
    [
      'provide',
      'provide.tls.',
      (tls) => using(connect({ registry: 'static:' }, { provide: { tls } }), provideOne),
    ],
    ['registry', 'registry.tls.', (tls) => connect({ registry: `etcd://${at}` }, { registry: { tls } })],
    [
      'an application whose registry.tls is undefined',
      'tls.',
      (tls) => connect({ registry: `rediss://${at}` }, { tls, registry: { tls: undefined } }),
    ],
    ['createBackup', 'tls.', (tls) => createBackup(data, { servers: [at], credentials: { tls } })],
    ...forSchemes('an application', ['fenbu', 'zookeeper'], connect),
    ...forSchemes('coordination', ['fenbu', 'zookeeper'], connectCoordination),
    ...forSchemes('mq', ['fenbu', 'amqps'], connectMq),
    ...forSchemes('kv', ['fenbu'], connectKv),
    ...forSchemes('data sets', ['fenbu', 'etcd'], connectDataSets),
    ...forSchemes('locks', ['fenbu', 'etcd', 'rediss'], connectLocks),
    ...forSchemes('ids', ['fenbu', 'etcd'], (url, options) =>
      using(connectIds(url, options), (ids) => ids.snowflakes('order')),
    ),
    ...forSchemes('sessions', ['fenbu', 'rediss'], connectSessions),
    ...forSchemes('a registry', ['fenbu', 'etcd', 'consul', 'rediss'], openRegistry),
    ...forSchemes('Dubbo', ['zookeeper'], openDubboRegistry),
    ...forSchemes('Spring Cloud', ['eureka', 'consul', 'zookeeper'], openSpringRegistry),
    ...forSchemes('rules', ['fenbu', 'etcd', 'consul', 'rediss'], rulesFromUrl),
    ...forSchemes('a limit store', ['fenbu', 'rediss'], (url, options) =>
      using(openLimitStore(url, options), (store) => store.ready()),
    ),
  ])('%s', async (_, prefix, open) => {
    for (const [part, value, problem] of VALUES)
      expectRefusal(await failureOf(() => open({ ...GOOD, [part]: value })), prefix + part, problem)
    expectRefusal(await failureOf(() => open(GOOD.key)), 'tls', 'is not an object of TLS options')
  })
})

describe('a reload with unusable certificates and keys is refused by', () => {
  it.each([
    ['a server', () => startServer({ temporary: true, port: 0, tls: GOOD }), ''],
    ['a provider', () => createRpcServer({ tls: GOOD }), ''],
    ['its HTTP endpoint', () => createRpcServer({ tls: GOOD, http: { port: 0, tls: GOOD } }), 'http'],
    ['a consumer', () => createRpcClient({ registry, tls: GOOD }), ''],
    ['an application', () => connect({ registry: 'static:' }, { provide: { tls: GOOD } }), 'provide'],
  ])('%s', (_, open, field) =>
    using(open(), async (running) => {
      const reload = (given) => running.reloadTls(field ? { [field]: given } : given)
      for (const [part, value, problem] of VALUES) {
        const name = `reloadTls: ${field ? `${field}.` : ''}${part}`
        expectRefusal(await failureOf(() => reload({ [part]: value })), name, problem)
      }
      // This fails if a refused part has replaced a previous one.
      await reload({})
    }),
  )
})

describe('unusable files are refused as', () => {
  const inUrl = (start, names, open) => (paths) =>
    open(start + PARTS.map((part, index) => `${names[index]}=${encodeURIComponent(paths[part])}`).join('&'))
  const urlEntry = (label, start, names, open) => [label, names, inUrl(start, names, open)]
  const flagsOf = (paths, ca = '--tls-ca') => [
    `${ca}=${paths.ca}`,
    `--tls-cert=${paths.cert}`,
    `--tls-key=${paths.key}`,
  ]
  const server = (...flags) => fenbu('server', '--port', '0', '--data', data, ...flags)
  const FLAGS = ['--tls-ca', '--tls-cert', '--tls-key']
  const withVariables = (verb, run) => (paths) => {
    for (const part of PARTS) vi.stubEnv(`FENBU_${verb}_TLS_${part.toUpperCase()}`, paths[part])
    return run()
  }
  const config = (paths) =>
    file(JSON.stringify({ 'tls-ca': paths.ca, 'tls-cert': paths.cert, 'tls-key': paths.key }))

  it.each([
    urlEntry('parameters of AMQP', `amqps://${at}?`, ['cacertfile', 'certfile', 'keyfile'], connectMq),
    urlEntry('parameters of MySQL', `mysql://${at}/shop?`, ['ssl-ca', 'ssl_cert', 'sslKey'], connectSessions),
    urlEntry(
      'parameters of PostgreSQL',
      `postgres://${at}/shop?`,
      ['sslrootcert', 'sslcert', 'sslkey'],
      connectSessions,
    ),
    ['flags of a server', FLAGS, (paths) => server(...flagsOf(paths))],
    [
      'flags of a server with an optional CA',
      ['--tls-optional-ca', '--tls-cert', '--tls-key'],
      (paths) => server(...flagsOf(paths, '--tls-optional-ca')),
    ],
    ['flags of a client', FLAGS, (paths) => fenbu('services', '--url', `fenbu://${at}`, ...flagsOf(paths))],
  ])('%s', async (_, names, open) => {
    for (const [part, path, problem] of PATHS)
      expectRefusal(
        await failureOf(() => open({ ...GOOD_FILES, [part]: path })),
        names[PARTS.indexOf(part)],
        problem,
      )
  })

  it.each([
    [
      'variables of a server',
      (part) => `FENBU_SERVER_TLS_${part.toUpperCase()} `,
      withVariables('SERVER', server),
    ],
    [
      'variables of the console',
      (part) => `FENBU_CONSOLE_TLS_${part.toUpperCase()} `,
      withVariables('CONSOLE', () => fenbu('console', '--port', '0', '--url', `fenbu://${at}`)),
    ],
    [
      'keys of a configuration file',
      (part) => `.pem: tls-${part} `,
      (paths) => server('--config', config(paths)),
    ],
  ])('%s', async (_, nameOf, open) => {
    // An empty variable means "not set", and an empty value in the file is refused like that of any other option.
    for (const [part, path, problem] of PATHS.filter(([, path]) => path !== ''))
      expectRefusal(await failureOf(() => open({ ...GOOD_FILES, [part]: path })), nameOf(part), problem)
  })

  it('the --tls-ca of every command that has it', async () => {
    const rules = file('{ "format": 1, "rules": [] }')
    const ARGUMENTS = { address: at, member: at, file: rules, rules, version: '1', path: '/a', json: '1' }
    const [fenbuUrl, databaseUrl] = [`fenbu://${at}`, `postgres://${at}/shop`]
    const commands = []
    const visit = (command, path) => {
      if (command.options.some(({ long }) => long === '--tls-ca')) commands.push([command, path])
      for (const each of command.commands) visit(each, [...path, each.name()])
    }
    for (const { name, load } of VERBS) if (name !== 'server') visit(await load(), [name])
    expect(commands.length).toBeGreaterThan(35)

    const MORE = {
      tx: ['--database', `shop=${databaseUrl}`],
      'id next': ['--scheme', 'snowflake'],
      'outbox drop': ['--topic', 'orders'],
      'outbox redirect': ['--topic', 'orders', '--to', '{"queue":"orders"}'],
      'workflow retry': ['order-1'],
      'workflow restart': ['order-1'],
    }
    for (const [command, path] of commands) {
      // Without its optional data, a command would wait for standard input.
      const required = command.registeredArguments.filter((one) => one.required || one.name() === 'data')
      const words = [
        ...path,
        ...required.map((argument) =>
          path[0] === 'backup' ? data : (ARGUMENTS[argument.name()] ?? argument.name()),
        ),
        ...(MORE[path.join(' ')] ?? MORE[path[0]] ?? []),
        ...['--url', /^(?:outbox|schema|workflow)$/.test(path[0]) ? databaseUrl : fenbuUrl],
      ]
      const { exitCode, stderr } = await fenbu(...words, '--tls-ca', file(''))
      expect
        .soft([exitCode > 0, stderr], path.join(' '))
        .toEqual([true, expect.stringMatching(/--tls-ca \S+ cannot be used: it is empty/)])
    }
  })
})

describe('the authority of a URL is not replaced by the default ones', () => {
  it("when it is empty in mysql2's own parameter", async () => {
    const opening = () => openMysqlPool(`mysql://${at}/shop?ssl={"ca":""}`)
    expectRefusal(await failureOf(opening), 'ssl.ca', 'it is empty')
  })

  it('when the file is emptied while a pool of PostgreSQL is open', async () => {
    const ca = file(GOOD.ca)
    const pool = await openPostgresPool(`postgres://${at}/shop?sslmode=verify-full&sslrootcert=${ca}`)
    onTestFinished(() => pool.end())
    writeFileSync(ca, '')
    expectRefusal(await failureOf(() => pool.query('select 1')), 'sslrootcert', 'it is empty')
  })

  it('when the option of an AMQP client is undefined', async () => {
    const broker = createTlsServer(GOOD, (socket) => socket.destroy())
    onTestFinished(() => void broker.close())
    await once(broker.listen(0, '127.0.0.1'), 'listening')
    const url = `amqps://127.0.0.1:${broker.address().port}?cacertfile=${GOOD_FILES.ca}`
    await using(connectMq(url, { tls: { ca: undefined }, drainTimeoutMs: 0 }), async (mq) => {
      mq.ready().catch(() => {})
      const [socket] = await once(broker, 'secureConnection')
      socket.on('error', () => {})
      await expect.poll(() => mq.status.problem).toBeDefined()
      expect(mq.status.problem).not.toMatch(/unable to verify/)
    })
  })
})

describe('an empty or blank secret is refused as', () => {
  const server = (...flags) => fenbu('server', '--port', '0', '--data', data, ...flags)
  const url = ['--url', `fenbu://${at}`]

  it.each([
    ['adminSecret', (adminSecret) => startServer({ data, port: 0, adminSecret })],
    ['cluster.secret', (secret) => startServer({ data, port: 0, cluster: { members: [at], secret } })],
    ['secret', (secret) => createBackup(data, { servers: [at], credentials: { secret } })],
    ['secret of gateway', (gateway) => sharedSecrets({ gateway })],
    ['token of "gateway"', (token) => bearerTokens({ [token]: 'gateway' })],
    ['secret', (secret) => createRpcClient({ registry, credentials: { name: 'gateway', secret } })],
    ['token', (token) => createRpcClient({ registry, credentials: { token, plainText: true } })],
    ['--admin-secret-file', (text) => server('--admin-secret-file', file(text))],
    ['--cluster-secret-file', (text) => server('--cluster', at, '--cluster-secret-file', file(text))],
    ['--admin-secret-file', (text) => fenbu('backup', data, ...url, '--admin-secret-file', file(text))],
    [
      '--cluster-secret-file',
      (text) => fenbu('cluster', 'status', ...url, '--cluster-secret-file', file(text)),
    ],
    ['--credentials-file', (text) => fenbu('zk', 'ls', '/', ...url, '--credentials-file', file(text))],
  ])('%s', async (name, use) => {
    expectRefusal(await failureOf(() => use('')), name, 'is empty')
    expect(await failureOf(() => use(' '.repeat(32)))).toMatch(/is empty|contains only white space/)
  })

  it('a token or secret from an unset variable', () => {
    expect(() => bearerTokens({ [undefined]: 'admin' })).toThrow('the token of "admin" is undefined')
    expect(() => sharedSecrets({ admin: undefined })).toThrow('the secret of admin is undefined')
  })
})

/** True if a client with these authorities trusts the server at the port. */
function isTrusted(port, ca) {
  return new Promise((resolve) => {
    const socket = connectTls(
      { host: '127.0.0.1', port, ca, cert: pem('client.crt'), key: pem('client.key') },
      () => {
        socket.destroy()
        resolve(true)
      },
    ).on('error', () => resolve(false))
  })
}

describe('mutual TLS works with', () => {
  const all = (change) => Object.fromEntries(PARTS.map((part) => [part, change(GOOD[part])]))

  it.each([
    ['CRLF and a BOM', all((text) => `\ufeff${text.replaceAll('\n', '\r\n')}`)],
    ['no last line break', all((text) => text.trim())],
    [
      'text around the blocks',
      all((text) => `# 证书: -----BEGIN CERTIFICATE-----\nBag Attributes\n${text}\nend\n`),
    ],
    ['bytes', all((text) => new Uint8Array(Buffer.from(text)))],
    ['one file for everything', all(() => GOOD.key + GOOD.cert + GOOD.ca)],
    ['a bundle with an expired certificate', { ca: pem('expired.crt') + OTHER_CA + GOOD.ca }],
    ['a bundle of files that each have a BOM', { ca: `\ufeff${OTHER_CA}\ufeff${GOOD.ca}` }],
    ['a certificate that is commented out', { ca: `${OTHER_CA.replace(/^/gm, '# ')}\n${GOOD.ca}` }],
    ['a TRUSTED CERTIFICATE', { ca: GOOD.ca.replaceAll('CERTIFICATE', 'TRUSTED CERTIFICATE') }],
    ['a list of authorities', { ca: [OTHER_CA.trim(), Buffer.from(GOOD.ca)] }],
  ])('%s', async (_, spelled) => {
    const tls = { ...GOOD, ...spelled }
    const server = await createRpcServer({ tls: { ...tls, requireClientCertificate: true } })
    onTestFinished(() => server.close())
    await server.reloadTls(tls)
    await server.provide('order', { buy: () => 'bought' })
    const instances = await openRegistry(`static:order=127.0.0.1:${server.address.port}`)
    onTestFinished(() => instances.close())
    const own = { ca: tls.ca, cert: pem('client.crt'), key: pem('client.key') }
    await using(createRpcClient({ registry: instances, tls: own }), async (client) => {
      expect(await client.invoke('order', 'buy', [])).toBe('bought')
    })
  })
})

it('Node reads the last certificate of every damaged bundle that is accepted', async () => {
  const server = createTlsServer(GOOD, (socket) => socket.on('error', () => {}))
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const insertion = fc.constantFrom(
    '',
    '\n',
    '\r',
    ' ',
    '#',
    '-',
    '\ufeff',
    '\0',
    '-----BEGIN X509 CRL-----\n',
    GOOD.key,
  )
  const cut = fc.constantFrom(0, 1, 26, OTHER_CA.length)
  const place = fc.oneof(fc.nat(OTHER_CA.length), fc.constantFrom(0, OTHER_CA.length - 1, OTHER_CA.length))
  const outcomes = new Set()

  const property = fc.asyncProperty(place, cut, insertion, async (start, length, text) => {
    const ca = OTHER_CA.slice(0, start) + text + OTHER_CA.slice(start + length) + GOOD.ca
    try {
      checkClientTls({ ca })
    } catch (error) {
      outcomes.add('refused')
      expect(error.code).toBe('HOST_TLS_INVALID')
      return
    }
    outcomes.add('accepted')
    expect(await isTrusted(server.address().port, ca)).toBe(true)
  })
  await fc.assert(property, { numRuns: 200 })
  expect(outcomes.size).toBe(2)
})
